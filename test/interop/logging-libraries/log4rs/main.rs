//! Logs each line of the input by log4rs. MODE: the pattern of the rotated files' names.
use log4rs::append::rolling_file::policy::compound::{
    roll::fixed_window::FixedWindowRoller, trigger::size::SizeTrigger, CompoundPolicy,
};
use log4rs::append::rolling_file::RollingFileAppender;
use log4rs::config::{Appender, Config, Root};
use log4rs::encode::pattern::PatternEncoder;
use std::env::var;
use std::io::{stdin, BufRead};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let logs = var("LOGS")?;
    let roller = FixedWindowRoller::builder().build(&format!("{logs}/{}", var("MODE")?), var("KEEP")?.parse()?)?;
    let policy = CompoundPolicy::new(Box::new(SizeTrigger::new(var("BYTES")?.parse()?)), Box::new(roller));
    let file = RollingFileAppender::builder()
        .encoder(Box::new(PatternEncoder::new("{m}{n}")))
        .build(format!("{logs}/app.log"), Box::new(policy))?;
    let root = Root::builder().appender("app").build(log::LevelFilter::Info);
    log4rs::init_config(Config::builder().appender(Appender::builder().build("app", Box::new(file))).build(root)?)?;
    for line in stdin().lock().lines() {
        log::info!("{}", line?);
    }
    Ok(())
}
