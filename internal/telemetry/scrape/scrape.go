// Package scrape has what coordinators and nodes share for being watched by Prometheus: metrics
// about the process, its version and its disk, and a server from which a Prometheus server on
// another machine reads them.
//
//	scrape.RegisterProcess(registry, version)
//	scrape.RegisterDisk(registry, "choir_node", dir)
//	server, err := scrape.Listen(scrape.Config{Listen: ":9301", TokenFile: "metrics.token"}, registry, seal.ReadPrivate)
//	err = server.Serve(ctx)
//
// The server serves only /metrics, and only to callers with the token. Without a certificate, token
// and metrics cross the network unencrypted.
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
		Help: "1; the labels say which program runs here, and the newest protocol that it speaks.",
		ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version(),
			"protocol": strconv.Itoa(protocol.Current)},
	})
	info.Set(1)
	r.MustRegister(info, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
}

// RegisterDisk registers the size and the free space of the disk that holds a directory. The names
// of the metrics begin with prefix.
func RegisterDisk(r *prometheus.Registry, prefix, dir string) {
	gauge := func(name, help string, pick func(size, free uint64) uint64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: prefix + name, Help: help},
			func() float64 {
				size, free, err := diskspace.Of(dir)
				if err != nil {
					return 0 // a disk that cannot be asked counts as full
				}
				return float64(pick(size, free))
			}))
	}
	gauge("_disk_bytes", "Size of the disk that holds this process's directory.",
		func(size, _ uint64) uint64 { return size })
	gauge("_disk_free_bytes", "Room on that disk for this process.",
		func(_, free uint64) uint64 { return free })
}
