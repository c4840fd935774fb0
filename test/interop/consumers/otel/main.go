// Parses each line of the input as the OpenTelemetry Collector parses `otlp_json`, and prints what it found.
package main

import (
	"bufio"
	"encoding/json"
	"log"
	"os"

	"go.opentelemetry.io/collector/pdata/plog"
)

func main() {
	parser := plog.JSONUnmarshaler{DisallowUnknownFields: true}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		logs, err := parser.UnmarshalLogs(lines.Bytes())
		check(err)
		if logs.LogRecordCount() != 1 {
			log.Fatalf("A value has %d log records, not 1", logs.LogRecordCount())
		}
		resource := logs.ResourceLogs().At(0)
		record := resource.ScopeLogs().At(0).LogRecords().At(0)
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{
			"resource":   resource.Resource().Attributes().AsRaw(),
			"attributes": record.Attributes().AsRaw(),
			"body":       record.Body().AsRaw(),
			"time":       record.Timestamp().AsTime(),
			"observed":   record.ObservedTimestamp().AsTime(),
		}))
	}
	check(lines.Err())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
