// Command library-traces logs errors by zap 1.28.0, pkg/errors 0.9.1 and gin 1.12.0, which lay stacks out themselves. Behind each
// record stands a line with the record separator.
package main

import (
	"bytes"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/gin-gonic/gin"
	"github.com/pkg/errors"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

type server struct{}

func (*server) open() error {
	_, err := os.Open("/none")
	return errors.Wrap(err, "read config")
}

// trimmed leaves out the empty lines that gin has before a record.
type trimmed struct{}

func (trimmed) Write(record []byte) (int, error) {
	_, err := os.Stdout.Write(bytes.TrimLeft(record, "\n"))
	return len(record), err
}

func end() { fmt.Println("\x1e") }

func main() {
	log.SetOutput(os.Stdout)
	s := &server{}
	encoder := zapcore.NewConsoleEncoder(zap.NewDevelopmentEncoderConfig())
	core := zapcore.NewCore(encoder, zapcore.Lock(os.Stdout), zap.InfoLevel)
	logger := zap.New(core, zap.AddCaller(), zap.AddStacktrace(zap.ErrorLevel))
	logger.Error("request failed", zap.Int("status", 500))
	end()
	func() { func() { logger.Error("request failed:\nselect 1\n  from t") }() }()
	end()
	log.Printf("%+v", s.open())
	end()
	log.Printf("request failed: %+v", errors.Wrap(s.open(), "start"))
	end()
	gin.SetMode(gin.ReleaseMode)
	gin.DefaultErrorWriter = trimmed{}
	router := gin.New()
	router.Use(gin.Recovery())
	router.GET("/", func(*gin.Context) { panic("no connection") })
	router.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	end()
}
