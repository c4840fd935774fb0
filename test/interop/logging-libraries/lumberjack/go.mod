module logagent.writers/lumberjack

go 1.27.0

require gopkg.in/natefinch/lumberjack.v2 v2.2.1
