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
	"choir.example/internal/present/names"
	"choir.example/internal/telemetry/scrape"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// File is the contents of a node's configuration file.
type File struct {
	// the node's name, which is in its certificate and cannot change. CHOIR_NAME overrides it.
	// Default: the host name
	Name string `yaml:"name"`
	// directory for keys, data and unfinished work; only one process may use it. Default:
	// $XDG_DATA_HOME/choir/node, or else ~/.local/share/choir/node
	Dir string `yaml:"dir"`
	// host:port of the prediction server; "" disables it. A non-loopback address requires the
	// "certificate" and "key" settings, and clients must then send the token from the file
	// http.token or predict.token in the node's directory
	HTTP string `yaml:"http"`
	GRPC string `yaml:"grpc"` // host:port of the gRPC prediction server
	// whether predictions on a loopback address need a token; see
	// docs/reference/predictions.md#the-token. If false, any program on this machine can list a
	// customer's purchases. Default: only for stored rows and personal models
	RequireToken *bool `yaml:"require_token"`
	// origins of web pages that may request predictions (CORS), such as https://shop.example
	Origins     []string `yaml:"origins"`
	Certificate string   `yaml:"certificate"` // PEM file with the prediction server's TLS certificate
	Key         string   `yaml:"key"`         // PEM file with that certificate's key, mode 0600
	// model variant to serve: float32, int8, pruned-int8, student or student-int8. If a release
	// lacks that variant, the node falls back to int8, then float32
	Variant string `yaml:"variant"`
	// models whose releases the node downloads and serves; default: all. The node still trains for
	// every job that matches one of its tables
	Models []string `yaml:"models"`
	// serve a new release even if it performs clearly worse on this node's validation rows
	ServeWorse bool `yaml:"serve_worse"`
	// adapt each release to this node's rows and serve the resulting personal model. If set, this
	// overrides every job's setting. Default: use each job's setting, but never adapt a private
	// job's releases; see docs/explanation/personal-models.md
	Personalise *bool `yaml:"personalise"`
	// report live metrics, drifted columns, import times and counts for canary releases to the
	// coordinators; default: true. Masked tables report only alert codes, and private ones nothing.
	// See docs/explanation/live-quality.md
	Report *bool `yaml:"report"`
	// agree to send alert codes. Only a node that was masked, or required masks, before version 7
	// needs it; report: false stops the codes of any node
	AlertCodes bool `yaml:"alert_codes"`
	// set to "exact" to let the node answer "choir query" with exact statistics, for groups of ten
	// or more customers. Comparing results can reveal rows, and quantiles reveal single values to
	// the coordinators; see docs/how-to/query.md. Default: none
	Queries string `yaml:"queries"`
	// YAML file that maps each class to your own reply text. The entry "" is used when the model
	// predicts no class
	Replies string `yaml:"replies"`
	Hours   string `yaml:"hours"` // training hours, such as 22-6 or 22-6 Asia/Tokyo; default: any time
	// memory limit, such as 64MiB, at least 48MiB; default: half of the machine's or container's
	// memory; see docs/explanation/memory.md
	Memory string `yaml:"memory"`
	// maximum number of a table's rows to train on in one round; the newest rows are used. Default:
	// 1048576
	RoundRows int `yaml:"round_rows"`
	// bandwidth limit for traffic to and from the coordinators, in each direction, at least
	// 32kbit/s; default: no limit
	Bandwidth   string `yaml:"bandwidth"`
	OnlyOnPower bool   `yaml:"only_on_power"` // train only while the machine is not on battery
	Health      string `yaml:"health"`        // loopback host:port for /healthz, /readyz and /metrics
	// how long each long-poll request waits for work at a coordinator, 100ms to 30s
	Poll time.Duration `yaml:"poll"`
	// metrics endpoint for a Prometheus server on another machine
	Metrics daemon.MetricsKeys `yaml:"metrics"`
	// retention period for rows, such as 90d, at least 1h; 0s keeps rows forever. See
	// docs/how-to/retention.md
	Keep time.Duration `yaml:"keep"`
	// retention periods for individual tables, by table name; overrides keep
	KeepTables map[string]time.Duration `yaml:"keep_tables"`
	// retention period for events that name no customer, counted from their arrival, at least 1h; 0s
	// applies only keep and keep_tables to them
	KeepGuests time.Duration `yaml:"keep_guests"`
	// safeguards against mistaken erasure orders; see docs/how-to/retention.md
	Erasures node.ErasureConfig `yaml:"erasures"`
	// requirements that a job must meet for the node to participate; see
	// docs/explanation/differential-privacy.md and docs/explanation/secure-aggregation.md
	Policy node.Policy `yaml:"policy"`
	// your program that trains external models; see docs/how-to/trainer.md
	Trainer node.TrainerConfig `yaml:"trainer"`
	// the rows that "choir data import" takes from a file that several shops share. A file without
	// the column is imported whole; see docs/how-to/up.md#use-one-file-for-all-shops
	Rows *RowFilter `yaml:"rows"`

	daemon.LogKeys
	daemon.UnsealKeys

	path string
}

// Path returns the file that the settings were read from, or "" if they are the defaults.
func (f File) Path() string { return f.path }

// ReadConfig reads and validates a node's configuration file. Relative paths in the file are
// resolved against its directory. If path is empty, ReadConfig returns the defaults.
func ReadConfig(path string) (File, error) {
	d := node.DefaultConfig()
	f := File{HTTP: "127.0.0.1:8080", Variant: d.Variant, Poll: d.Poll, KeepGuests: d.KeepGuests,
		LogKeys: daemon.DefaultLog, UnsealKeys: daemon.DefaultUnseal, path: path}
	if path != "" {
		if err := yamlfile.Read(path, &f); err != nil {
			return f, usererr.FileError("configuration", err)
		}
		// Fill in the trainer's default paths. The default for Files comes from
		// CHOIR_TRAINER_FILES, which the systemd unit sets.
		if f.Trainer.IsSet() {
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
	if err := f.resolveNames(); err != nil {
		return f, daemon.LocateError(path, f, err)
	}
	if f.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			return f, fmt.Errorf("no node name is configured, and the host name is unavailable: %w", err)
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
			` is empty; omit it to serve all models, or set http: "" to serve none`))
	}
	return f, daemon.LocateError(path, f,
		cmp.Or(f.LogKeys.Check(), f.UnsealKeys.Check(), f.checkTrainer(), f.checkKeep(),
			f.Rows.check(), f.Config().Validate()))
}

// resolveNames converts the node and model names in the configuration to choir's ASCII identifiers.
// Users may write these names in any writing system. The table names in the `keep_tables` setting
// are not converted, because a table's name need not be an ASCII identifier.
func (f *File) resolveNames() error {
	f.Name = names.Resolve(f.Name)
	for i, name := range f.Models {
		f.Models[i] = names.Resolve(name)
	}
	for _, name := range slices.Sorted(maps.Keys(f.Trainer.Models)) {
		id := names.Resolve(name)
		if id == name {
			continue
		}
		if _, ok := f.Trainer.Models[id]; ok {
			return setting.Errorf("trainer", " lists the model %s twice; remove one entry", name)
		}
		f.Trainer.Models[id] = f.Trainer.Models[name]
		delete(f.Trainer.Models, name)
	}
	return nil
}

// checkTrainer validates the trainer settings. It rejects a trainer command if the node runs under
// choir's systemd unit. That unit guarantees that trainers cannot read the node's keys. A trainer
// that the node started as a child process would break this guarantee.
func (f File) checkTrainer() error {
	command := len(f.Trainer.Command) > 0
	for _, own := range f.Trainer.Models {
		command = command || len(own.Command) > 0
	}
	if socket := os.Getenv("CHOIR_TRAINER_SOCKET"); socket != "" && command {
		return setting.Errorf("trainer", " has a command, which is not allowed here because the "+
			"command could read the node's keys; move the command to choir-trainer@.service, and set "+
			"trainer: {socket: %s}", socket)
	}
	return f.Trainer.Check()
}

func (f File) checkKeep() error {
	for _, table := range slices.Sorted(maps.Keys(f.KeepTables)) {
		if keep := f.KeepTables[table]; keep != 0 && keep < store.MinKeep {
			return setting.Errorf("keep_tables", " is %v for %s; expected at least 1h, such as 90d", keep,
				table)
		}
	}
	return nil
}

// Config converts the file's settings to a node.Config.
func (f File) Config() node.Config {
	c := node.DefaultConfig()
	c.Name, c.Dir, c.HTTP, c.Certificate, c.Key, c.Variant = f.Name, f.Dir, f.HTTP, f.Certificate,
		f.Key, f.Variant
	c.GRPC, c.Origins, c.ServeWorse = f.GRPC, strings.Join(f.Origins, ","), f.ServeWorse
	c.Personalise, c.Report = f.Personalise, f.Report
	c.AlertCodes = f.AlertCodes
	c.Queries, c.RequireToken = f.Queries, f.RequireToken
	c.Models, c.Keep, c.KeepGuests = strings.Join(f.Models, ","), f.Keep, f.KeepGuests
	c.Hours, c.OnlyOnPower, c.Health, c.Poll = f.Hours, f.OnlyOnPower, f.Health, f.Poll
	c.Memory, c.RoundRows, c.Erasures = f.Memory, f.RoundRows, f.Erasures
	c.Metrics, c.Policy, c.Bandwidth = scrape.Config(f.Metrics), f.Policy, f.Bandwidth
	return c
}

// URL returns the address of the prediction server, or "" if it is disabled.
func (f File) URL() string {
	switch {
	case f.HTTP == "":
		return ""
	case f.Certificate != "":
		return "https://" + f.HTTP
	}
	return "http://" + f.HTTP
}

// LimitMemory sets the Go runtime's soft memory limit from the node's memory setting, unless
// GOMEMLIMIT is lower. The returned function restores the previous limit.
func (f File) LimitMemory() (undo func()) {
	before := debug.SetMemoryLimit(-1)
	debug.SetMemoryLimit(min(before, f.Config().SoftLimit()))
	return func() { debug.SetMemoryLimit(before) }
}

// Deps returns the production dependencies of a node, such as its dialer, clock and keyring.
func (f File) Deps(t *cli.Terminal, log *slog.Logger, version cli.Version) (node.Deps, error) {
	deps := node.Deps{Trainer: f.Trainer, Log: log, Dial: daemon.DialViaProxy, Now: clock.Now,
		Rand: rand.Reader, Keys: daemon.NewKeyring(t, f.UnsealKeys).Open, Version: string(version),
		KeepTables: f.KeepTables}
	if t.Dial != nil {
		deps.Dial = t.Dial
	}
	if f.Replies == "" {
		return deps, nil
	}
	err := yamlfile.Read(f.Replies, &deps.Replies)
	return deps, usererr.FileError("replies", err)
}
