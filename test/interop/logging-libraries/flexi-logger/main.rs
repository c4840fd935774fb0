//! Logs each line of the input by flexi_logger. MODE: "current" renames the live file, "direct" gives it its last name at once.
use flexi_logger::{Cleanup, Criterion, FileSpec, Logger, Naming};
use std::env::var;
use std::io::{stdin, BufRead};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let naming = if var("MODE")? == "current" { Naming::Numbers } else { Naming::NumbersDirect };
    let rotation = Criterion::Size(var("BYTES")?.parse()?);
    let _logger = Logger::try_with_str("info")?
        .log_to_file(FileSpec::default().directory(var("LOGS")?).basename("app").suppress_timestamp())
        .format(|out, _now, record| write!(out, "{}", record.args()))
        .rotate(rotation, naming, Cleanup::KeepLogFiles(var("KEEP")?.parse()?))
        .start()?;
    for line in stdin().lock().lines() {
        log::info!("{}", line?);
    }
    Ok(())
}
