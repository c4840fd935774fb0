// Logs each line of the input by lumberjack, whose smallest size is a megabyte: it is told to rotate. MODE: "gz" compresses.
package main

import (
	"bufio"
	"log"
	"os"
	"strconv"

	"gopkg.in/natefinch/lumberjack.v2"
)

func main() {
	keep, _ := strconv.Atoi(os.Getenv("KEEP"))
	limit, _ := strconv.Atoi(os.Getenv("BYTES"))
	file := &lumberjack.Logger{Filename: os.Getenv("LOGS") + "/app.log", MaxBackups: keep, Compress: os.Getenv("MODE") == "gz"}
	logger := log.New(file, "", 0)
	written := 0
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if written += len(input.Text()) + 1; written > limit {
			if err := file.Rotate(); err != nil {
				log.Fatal(err)
			}
			written = len(input.Text()) + 1
		}
		logger.Print(input.Text())
	}
}
