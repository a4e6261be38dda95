// Package coordinatorfile reads a coordinator's configuration file. The configuration reference is
// generated from the comments on the fields of File.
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
	// the coordinator's name, which is in its certificate and cannot change; CHOIR_NAME overrides
	// it; required
	Name string `yaml:"name"`
	// name of the federation; optional for a coordinator that joins an existing federation
	Cluster string `yaml:"cluster"`
	// host:port that nodes, users and other coordinators connect to. It cannot change later;
	// CHOIR_ADDRESS overrides it; required
	Address string `yaml:"address"`
	// host:port to listen on, for a coordinator behind NAT or in a container; default: same as
	// address
	Listen string `yaml:"listen"`
	// directory for keys, the Raft log and models; only one process may use it; required
	Dir    string `yaml:"dir"`
	Health string `yaml:"health"` // loopback host:port for /healthz, /readyz and /metrics
	// Raft heartbeat timeout, 50ms to 10s; a failed leader is detected after about twice this time
	Heartbeat time.Duration `yaml:"heartbeat"`
	// number of updates at which a batch of updates is committed, 1 to 64
	BatchUpdates int `yaml:"batch_updates"`
	// longest time that an update waits for its batch to fill before the batch is committed, 1ms to
	// 10s
	BatchDelay time.Duration `yaml:"batch_delay"`
	// maximum number of updates that are verified concurrently, 1 to 1024; further uploads wait
	Uploads   int   `yaml:"uploads"`
	MaxUpdate int64 `yaml:"max_update"` // maximum size of an update in bytes, 1 KiB to 1 GiB
	// memory limit, such as 8GiB; a job that needs more is rejected; default: the memory of the
	// machine or container
	Memory string `yaml:"memory"`
	// rotation interval of the key that encrypts updates, 1m to 720h. The key is also rotated after
	// each job
	EpochLife time.Duration `yaml:"epoch_life"`
	// whether jobs need a privacy officer's approval: optional or required. With required, no job
	// starts a round until an officer approves it. Only an officer can remove this requirement
	Officer string `yaml:"officer"`
	// metrics endpoint for a Prometheus server on another machine
	Metrics daemon.MetricsKeys `yaml:"metrics"`

	daemon.LogKeys
	daemon.UnsealKeys
}

// Read reads and validates a configuration file. Relative paths in the file are resolved against
// the file's directory.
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
				"see deploy/local/c1.yaml for a commented example")
		}
	}
	yamlfile.ResolvePaths(path, append(f.Metrics.Files(), &f.Dir, &f.PassphraseFile)...)
	if f.Officer != "optional" && f.Officer != "required" {
		return f, daemon.LocateError(path, f,
			setting.Errorf("officer", " is %.40q; expected required or optional", f.Officer))
	}
	c := f.Config()
	// Validation requires the federation's name and the list of Raft voters. The real values are
	// stored in the coordinator's directory, so use placeholders here.
	c.Cluster, c.Voters = cmp.Or(c.Cluster, "unknown"), []coordinator.Voter{{Name: c.Name}}
	return f, daemon.LocateError(path, f, cmp.Or(f.LogKeys.Check(), f.UnsealKeys.Check(),
		c.Validate()))
}

// Config converts the file to a coordinator.Config.
func (f File) Config() coordinator.Config {
	c := coordinator.DefaultConfig()
	c.Name, c.Cluster, c.Address, c.Listen, c.Dir = f.Name, f.Cluster, f.Address, f.Listen, f.Dir
	c.Heartbeat, c.BatchUpdates, c.BatchDelay, c.Uploads, c.MaxUpdate = f.Heartbeat, f.BatchUpdates,
		f.BatchDelay, f.Uploads, f.MaxUpdate
	c.Health, c.EpochLife, c.Metrics = f.Health, f.EpochLife, scrape.Config(f.Metrics)
	c.OfficerRequired, c.Memory = f.Officer == "required", f.Memory
	return c
}

// Deps returns the production dependencies of a coordinator, such as TCP, the system clock and the
// keyring.
func (f File) Deps(t *cli.Terminal, log *slog.Logger, version cli.Version) coordinator.Deps {
	return coordinator.Deps{Log: log, Dial: daemon.DialTCP, Now: clock.Now, Rand: rand.Reader,
		Keys: daemon.NewKeyring(t, f.UnsealKeys).Open, Version: string(version)}
}
