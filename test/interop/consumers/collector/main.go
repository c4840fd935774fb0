// OpenTelemetry's Collector with only the components that the checks need. The whole one takes far longer to build.
package main

import (
	"log"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/elasticsearchexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/transformprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/kafkareceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/confmap/provider/fileprovider"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/otelcol"
	"go.opentelemetry.io/collector/service/telemetry/otelconftelemetry"
)

func main() {
	settings := otelcol.CollectorSettings{BuildInfo: component.NewDefaultBuildInfo(), Factories: factories}
	resolver := &settings.ConfigProviderSettings.ResolverSettings
	resolver.ProviderFactories = []confmap.ProviderFactory{fileprovider.NewFactory()}
	resolver.DefaultScheme = "file"
	if err := otelcol.NewCommand(settings).Execute(); err != nil {
		log.Fatal(err)
	}
}

func factories() (otelcol.Factories, error) {
	return otelcol.Factories{
		Receivers:  byName(kafkareceiver.NewFactory()),
		Processors: byName(transformprocessor.NewFactory()),
		Exporters:  byName(elasticsearchexporter.NewFactory(), otlphttpexporter.NewFactory()),
		Telemetry:  otelconftelemetry.NewFactory(),
	}, nil
}

func byName[F component.Factory](list ...F) map[component.Type]F {
	named, err := otelcol.MakeFactoryMap(list...)
	if err != nil {
		log.Fatal(err)
	}
	return named
}
