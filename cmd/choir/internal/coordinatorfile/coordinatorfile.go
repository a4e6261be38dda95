// Package coordinatorfile reads a coordinator's configuration file. The comments of File's fields
// become the configuration reference.
package coordinatorfile

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"log/slog"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/coordinator"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/telemetry/scrape"
	"choir.example/internal/usererr"
)

// File is a coordinator's configuration.
type File struct {
	// name in its certificate, which cannot change; CHOIR_NAME overrides it; required
	Name string `yaml:"name"`
	// name of the federation; a coordinator that joins may leave it out
	Cluster string `yaml:"cluster"`
	// host:port at which nodes, people and other coordinators reach it, which cannot change;
	// CHOIR_ADDRESS overrides it; required
	Address string `yaml:"address"`
	// host:port to listen on, behind NAT or in a container; default: address
	Listen string `yaml:"listen"`
	Dir    string `yaml:"dir"`    // directory for keys, log and models, for one process only; required
	Health string `yaml:"health"` // loopback host:port for /healthz, /readyz and /metrics
	// raft's timer, 50ms to 10s; a dead leader is noticed after about two
	Heartbeat time.Duration `yaml:"heartbeat"`
	// a batch is committed when it has this many updates, 1 to 64
	BatchUpdates int `yaml:"batch_updates"`
	// a batch is also committed when its first update has waited this long, 1ms to 10s
	BatchDelay time.Duration `yaml:"batch_delay"`
	// number of updates that are verified at once, 1 to 1024; others wait
	Uploads   int   `yaml:"uploads"`
	MaxUpdate int64 `yaml:"max_update"` // largest update in bytes, 1 KiB to 1 GiB
	// a job that needs more memory than this, such as 8GiB, is declined; default: the machine's or
	// the container's
	Memory string `yaml:"memory"`
	// age at which the key that updates are encrypted to is replaced, 1m to 720h. It is also replaced
	// after each job
	EpochLife time.Duration `yaml:"epoch_life"`
	// optional, or required: no job of the federation opens a round before an officer approves it.
	// Only an officer can switch that off again
	Officer string             `yaml:"officer"`
	Metrics daemon.MetricsKeys `yaml:"metrics"` // a listener for a Prometheus on another machine

	daemon.LogKeys
	daemon.UnsealKeys
}

// Read reads a configuration. Paths in it are relative to the file.
func Read(path string) (File, error) {
	d := coordinator.DefaultConfig()
	f := File{
		LogKeys: daemon.DefaultLog, UnsealKeys: daemon.DefaultUnseal, Heartbeat: d.Heartbeat,
		BatchUpdates: d.BatchUpdates,
		BatchDelay:   d.BatchDelay, Officer: "optional",
		Uploads: d.Uploads, MaxUpdate: d.MaxUpdate, EpochLife: d.EpochLife,
	}
	if err := yamlfile.Read(path, &f); err != nil {
		return f, usererr.FileError("configuration", err)
	}
	f.Name, f.Address = daemon.FromEnvironment("name", f.Name),
		daemon.FromEnvironment("address", f.Address)
	for _, k := range []struct{ key, value string }{{"name", f.Name}, {"dir", f.Dir},
		{"address", f.Address}} {
		if k.value == "" {
			return f, usererr.WithHint(fmt.Errorf("%s: %s is missing", path, k.key),
				"deploy/local/c1.yaml is a commented example")
		}
	}
	yamlfile.ResolvePaths(path, append(f.Metrics.Files(), &f.Dir, &f.PassphraseFile)...)
	if f.Officer != "optional" && f.Officer != "required" {
		return f, daemon.LocateError(path, f,
			setting.Errorf("officer", " is %.40q, want required or optional", f.Officer))
	}
	c := f.Config()
	// the directory has the real values
	c.Cluster, c.Voters = cmp.Or(c.Cluster, "unknown"), []coordinator.Voter{{Name: c.Name}}
	return f, daemon.LocateError(path, f, cmp.Or(f.LogKeys.Check(), f.UnsealKeys.Check(),
		c.Validate()))
}

// Config returns the settings that package coordinator takes.
func (f File) Config() coordinator.Config {
	c := coordinator.DefaultConfig()
	c.Name, c.Cluster, c.Address, c.Listen, c.Dir = f.Name, f.Cluster, f.Address, f.Listen, f.Dir
	c.Heartbeat, c.BatchUpdates, c.BatchDelay, c.Uploads, c.MaxUpdate = f.Heartbeat, f.BatchUpdates,
		f.BatchDelay, f.Uploads, f.MaxUpdate
	c.Health, c.EpochLife, c.Metrics = f.Health, f.EpochLife, scrape.Config(f.Metrics)
	c.OfficerRequired, c.Memory = f.Officer == "required", f.Memory
	return c
}

// Deps returns what a deployed coordinator works with.
func (f File) Deps(t *cli.Terminal, log *slog.Logger, version cli.Version) coordinator.Deps {
	return coordinator.Deps{Log: log, Dial: daemon.DialTCP, Now: clock.Now, Rand: rand.Reader,
		Keys: daemon.NewKeyring(t, f.UnsealKeys).Open, Version: string(version)}
}
