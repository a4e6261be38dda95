package localnode

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/telemetry/scrape"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// File is a node's configuration.
type File struct {
	// name in its certificate, which cannot change; CHOIR_NAME overrides it; default: the host name
	Name string `yaml:"name"`
	// directory for keys, data and unfinished work, for one process only; default: choir/node in
	// XDG_DATA_HOME or ~/.local/share
	Dir string `yaml:"dir"`
	// host:port of the prediction server; "" for none. Beyond loopback it needs certificate and key,
	// and callers need the token from http.token in dir
	HTTP string `yaml:"http"`
	GRPC string `yaml:"grpc"` // host:port of the prediction server over gRPC
	// require the token from http.token in dir on loopback, too. Without it, every program on this
	// machine may ask for predictions, which can reveal a customer's purchases
	RequireToken bool `yaml:"require_token"`
	// origins of web pages that may ask for predictions, such as https://shop.example
	Origins     []string `yaml:"origins"`
	Certificate string   `yaml:"certificate"` // PEM file with the prediction server's TLS certificate
	Key         string   `yaml:"key"`         // PEM file with that certificate's key, mode 0600
	// variant to serve: float32, int8, pruned-int8, student or student-int8. If a release lacks it,
	// the node serves int8, then float32
	Variant string `yaml:"variant"`
	// the models whose releases the node fetches and serves; default: all. It trains for all jobs
	// that fit a table
	Models []string `yaml:"models"`
	// serve a release even if it does clearly worse on this node's validation rows
	ServeWorse bool `yaml:"serve_worse"`
	// adapt releases to this node's rows, and serve that; false always wins. Default: as each job
	// says, but never for a private one; see docs/explanation/personal-models.md
	Personalise *bool `yaml:"personalise"`
	// tell coordinators live quality, drifted columns, the times of imports and canary counts, as far
	// as the rows' protection allows; true by default. See docs/explanation/live-quality.md
	Report *bool `yaml:"report"`
	// exact: answer choir query with exact figures about groups of ten or more owners. Differences
	// of answers can reveal rows, and quantiles show coordinators single values; see
	// docs/how-to/query.md; default: none
	Queries string `yaml:"queries"`
	// YAML file with your own reply text for each class; "" is for answers without a class
	Replies string `yaml:"replies"`
	Hours   string `yaml:"hours"` // hours of training: 22-6, or 22-6 Asia/Tokyo; default: all
	// memory that the node stays within, such as 64MiB, at least 48MiB; default: half of the
	// machine's or container's; see docs/explanation/memory.md
	Memory string `yaml:"memory"`
	// most rows of a table that a round trains on, the newest; default: 1048576
	RoundRows int `yaml:"round_rows"`
	// limit on traffic with coordinators in each direction, at least 32kbit/s; default: no limit
	Bandwidth   string `yaml:"bandwidth"`
	OnlyOnPower bool   `yaml:"only_on_power"` // train only while the machine is not on battery
	Health      string `yaml:"health"`        // loopback host:port for /healthz, /readyz and /metrics
	// how long one poll waits for work at a coordinator, 100ms to 30s
	Poll    time.Duration      `yaml:"poll"`
	Metrics daemon.MetricsKeys `yaml:"metrics"` // a listener for a Prometheus on another machine
	// how long rows are kept, such as 90d, at least 1h; 0s: for ever. See docs/how-to/retention.md
	Keep time.Duration `yaml:"keep"`
	// the same for single tables, by name, in place of keep
	KeepTables map[string]time.Duration `yaml:"keep_tables"`
	// your protection against wrong erasure orders; see docs/how-to/retention.md
	Erasures node.ErasureConfig `yaml:"erasures"`
	// which jobs the node takes part in; see docs/explanation/differential-privacy.md and
	// docs/explanation/secure-aggregation.md
	Policy node.Policy `yaml:"policy"`
	// your program that trains external models; see docs/how-to/trainer.md
	Trainer node.TrainerConfig `yaml:"trainer"`

	daemon.LogKeys
	daemon.UnsealKeys
}

// ReadConfig reads a configuration. Paths in it are relative to the file. An empty path gives the
// defaults.
func ReadConfig(path string) (File, error) {
	d := node.DefaultConfig()
	f := File{HTTP: "127.0.0.1:8080", Variant: d.Variant, Poll: d.Poll,
		LogKeys: daemon.DefaultLog, UnsealKeys: daemon.DefaultUnseal}
	if path != "" {
		if err := yamlfile.Read(path, &f); err != nil {
			return f, usererr.FileError("configuration", err)
		}
		if f.Trainer.IsSet() { // systemd names the directory that its trainers can reach
			f.Trainer.Dir = cmp.Or(f.Trainer.Dir, ".")
			f.Trainer.Files = cmp.Or(f.Trainer.Files, os.Getenv("CHOIR_TRAINER_FILES"))
			yamlfile.ResolvePaths(path, &f.Trainer.Dir, &f.Trainer.Socket, &f.Trainer.Files)
			for name, own := range f.Trainer.Models {
				own.Dir = cmp.Or(own.Dir, ".")
				yamlfile.ResolvePaths(path, &own.Dir, &own.Socket)
				f.Trainer.Models[name] = own
			}
		}
		yamlfile.ResolvePaths(path,
			append(f.Metrics.Files(), &f.Dir, &f.Certificate, &f.Key, &f.Replies, &f.PassphraseFile,
				&f.Policy.Peers)...)
	}
	f.Name = daemon.FromEnvironment("name", f.Name)
	if f.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			return f, fmt.Errorf("the node has no name, and neither has this machine: %w", err)
		}
		f.Name = strings.ToLower(host)
	}
	if f.Dir == "" {
		base, err := os.UserHomeDir()
		if err != nil {
			return f, usererr.WithHint(fmt.Errorf("cannot find the node's directory: %w", err),
				"set dir in the configuration")
		}
		f.Dir = filepath.Join(cmp.Or(os.Getenv("XDG_DATA_HOME"), filepath.Join(base, ".local", "share")),
			"choir", "node")
	}
	if f.Models != nil && strings.Join(f.Models, "") == "" {
		return f, daemon.LocateError(path, f, setting.Errorf("Models",
			` is empty; leave it out to serve all models, or write http: "" to serve none`))
	}
	return f, daemon.LocateError(path, f,
		cmp.Or(f.LogKeys.Check(), f.UnsealKeys.Check(), f.checkTrainer(), f.checkKeep(),
			f.Config().Validate()))
}

// checkTrainer refuses a command under the systemd unit, which promises to keep trainers from the
// node's keys.
func (f File) checkTrainer() error {
	command := len(f.Trainer.Command) > 0
	for _, own := range f.Trainer.Models {
		command = command || len(own.Command) > 0
	}
	if socket := os.Getenv("CHOIR_TRAINER_SOCKET"); socket != "" && command {
		return setting.Errorf("trainer", " has a command, which could read the node's keys; "+
			"name it in choir-trainer@.service, and write trainer: {socket: %s}", socket)
	}
	return f.Trainer.Check()
}

func (f File) checkKeep() error {
	for _, table := range slices.Sorted(maps.Keys(f.KeepTables)) {
		if keep := f.KeepTables[table]; keep != 0 && keep < store.MinKeep {
			return setting.Errorf("keep_tables", " has %v for %s, want at least 1h, such as 90d", keep,
				table)
		}
	}
	return nil
}

// Config returns the settings that package node takes.
func (f File) Config() node.Config {
	c := node.DefaultConfig()
	c.Name, c.Dir, c.HTTP, c.Certificate, c.Key, c.Variant = f.Name, f.Dir, f.HTTP, f.Certificate,
		f.Key, f.Variant
	c.GRPC, c.Origins, c.ServeWorse = f.GRPC, strings.Join(f.Origins, ","), f.ServeWorse
	c.Personalise, c.Report = f.Personalise, f.Report
	c.Queries, c.RequireToken = f.Queries, f.RequireToken
	c.Models, c.Keep = strings.Join(f.Models, ","), f.Keep
	c.Hours, c.OnlyOnPower, c.Health, c.Poll = f.Hours, f.OnlyOnPower, f.Health, f.Poll
	c.Memory, c.RoundRows, c.Erasures = f.Memory, f.RoundRows, f.Erasures
	c.Metrics, c.Policy, c.Bandwidth = scrape.Config(f.Metrics), f.Policy, f.Bandwidth
	return c
}

// LimitMemory makes the garbage collector keep this process within the node's memory, or within
// GOMEMLIMIT if that is less.
func (f File) LimitMemory() (undo func()) {
	before := debug.SetMemoryLimit(-1)
	debug.SetMemoryLimit(min(before, f.Config().SoftLimit()))
	return func() { debug.SetMemoryLimit(before) }
}

// Deps returns what a deployed node works with.
func (f File) Deps(t *cli.Terminal, log *slog.Logger, version cli.Version) (node.Deps, error) {
	deps := node.Deps{Trainer: f.Trainer, Log: log, Dial: daemon.DialViaProxy, Now: clock.Now,
		Rand: rand.Reader, Keys: daemon.NewKeyring(t, f.UnsealKeys).Open, Version: string(version),
		KeepTables: f.KeepTables}
	if f.Replies == "" {
		return deps, nil
	}
	err := yamlfile.Read(f.Replies, &deps.Replies)
	return deps, usererr.FileError("replies", err)
}
