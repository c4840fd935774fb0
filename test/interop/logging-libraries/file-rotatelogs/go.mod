module logagent.writers/file-rotatelogs

go 1.27.0

require github.com/lestrrat-go/file-rotatelogs v2.4.0+incompatible

require (
	github.com/jonboulle/clockwork v0.5.0 // indirect
	github.com/lestrrat-go/strftime v1.2.1 // indirect
	github.com/pkg/errors v0.9.1 // indirect
)
