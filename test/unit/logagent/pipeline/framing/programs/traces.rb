# Logs what goes wrong in the ways that Ruby has. Behind each record stands a line with the record separator.
require "logger"
$stdout.sync = true
def finish = puts("\x1e")
def fail_with(message) = raise(ArgumentError, message)
class Detailed < StandardError
  def detailed_message(highlight: false, **) = "#{super}\ndetail one\ndetail two"
end
def chained
  fail_with("inner\nof two lines")
rescue ArgumentError
  raise KeyError, "behind it\n\nof three lines"
end
def detailed = raise(Detailed, "with details")
def unknown = shop_name
troubles = [
  -> { fail_with("no connection") }, -> { fail_with("select 1\n  from t\n\nwhere a") }, -> { chained }, -> { detailed }, -> { unknown }
]
log = Logger.new($stdout)
troubles.each do |trouble|
  trouble.call
rescue Exception => error
  log.error(error); finish
  log.error("request failed: #{error.message}\n#{error.backtrace.first(40).join("\n")}"); finish
  log.fatal("\n#{error.class} (#{error.message}):\n  \n#{error.backtrace.first(40).join("\n")}"); finish
end
puts "\x1d"
troubles.each do |trouble|
  trouble.call
rescue Exception => error
  puts error.full_message(highlight: false); finish
end
$stderr.reopen($stdout)
Thread.new { fail_with("in a thread\nof two lines") }.join rescue finish
["def f; raise 'uncaught'; end; f", "def f; raise 'a\nb'; end; begin; f; rescue; raise 'c'; end", "def f(n) = f(n + 1); f(0)"].each do |program|
  system("ruby", "-e", program)
  finish
end
