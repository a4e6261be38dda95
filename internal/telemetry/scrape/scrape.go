// Package scrape provides the Prometheus support that coordinators and nodes share: metrics about
// the process, its version and its disk, and an HTTP endpoint that a Prometheus server on another
// machine can scrape.
//
//	scrape.RegisterProcess(registry, version)
//	scrape.RegisterDisk(registry, "choir_node", dir)
//	server, err := scrape.Listen(scrape.Config{Listen: ":9301", TokenFile: "metrics.token"}, registry, seal.ReadPrivate)
//	err = server.Serve(ctx)
//
// The server serves only /metrics, and only to callers that send the bearer token. Without a
// certificate, the token and the metrics are sent unencrypted.
package scrape

import (
	"runtime"
	"strconv"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/protocol"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// RegisterProcess registers the metrics go_*, process_* and choir_build_info.
func RegisterProcess(r *prometheus.Registry, version string) {
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "choir_build_info",
		Help: "Always 1. The labels give the choir version, the Go version and the newest supported " +
			"protocol version.",
		ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version(),
			"protocol": strconv.Itoa(protocol.Current)},
	})
	info.Set(1)
	r.MustRegister(info, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
}

// RegisterDisk registers gauges for the size and free space of the disk that contains dir. The
// metric names start with prefix.
func RegisterDisk(r *prometheus.Registry, prefix, dir string) {
	gauge := func(name, help string, pick func(size, free uint64) uint64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: prefix + name, Help: help},
			func() float64 {
				size, free, err := diskspace.Of(dir)
				if err != nil {
					return 0 // if the disk cannot be queried, report it as full
				}
				return float64(pick(size, free))
			}))
	}
	gauge("_disk_bytes", "Size of the disk that holds this process's directory, in bytes.",
		func(size, _ uint64) uint64 { return size })
	gauge("_disk_free_bytes", "Free space available to this process on the disk that holds its "+
		"directory, in bytes.",
		func(_, free uint64) uint64 { return free })
}
