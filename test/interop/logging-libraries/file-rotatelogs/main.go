// Logs each line of the input by file-rotatelogs, into a file for each second, with a link to the newest.
package main

import (
	"bufio"
	"log"
	"os"
	"strconv"
	"time"

	rotatelogs "github.com/lestrrat-go/file-rotatelogs"
)

func main() {
	keep, _ := strconv.Atoi(os.Getenv("KEEP"))
	logs := os.Getenv("LOGS")
	file, err := rotatelogs.New(
		logs+"/app.%Y%m%d%H%M%S.log",
		rotatelogs.WithLinkName(logs+"/app.log"),
		rotatelogs.WithRotationTime(time.Second),
		rotatelogs.WithMaxAge(-1),
		rotatelogs.WithRotationCount(uint(keep)),
	)
	if err != nil {
		log.Fatal(err)
	}
	logger := log.New(file, "", 0)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		logger.Print(input.Text())
	}
}
