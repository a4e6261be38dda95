package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/yamlfile"
	"choir.example/internal/metrics/scrape"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/rpc/tunnel"
	"choir.example/internal/setting"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// nodeCommand is `choir node`.
type nodeCommand struct {
	Run    nodeRun    `cmd:"" default:"withargs" help:"Run an edge node: enrol it with a token, or continue."`
	Status nodeStatus `cmd:"" help:"Show the node's status, and what left this machine."`
	Ready  nodeReady  `cmd:"" help:"Check whether the node is ready, for probes."`
	Reseal nodeReseal `cmd:"" help:"Seal the node's keys in another way."`
	Head   nodeHead   `cmd:"" help:"Write the signed head of the audit log that the node has seen."`

	Retire  nodeRetire  `cmd:"" help:"Pass the privacy ledger to a new node, and end this one's private jobs."`
	Succeed nodeSucceed `cmd:"" help:"Take over the privacy spending of the node whose rows were restored."`

	Fingerprint nodeFingerprint `cmd:"" help:"Print the line by which peers pin this node."`
	Erasures    nodeErasures    `cmd:"" help:"List or cancel the erasures that officers have ordered here."`
	Leave       nodeLeave       `cmd:"" help:"Leave the federation for good, and destroy rows, models and keys."`
}

// nodeRun is `choir node [run]`.
type nodeRun struct {
	client.ContextFlag
	Config string `help:"Configuration, YAML. docs/reference/configuration.md explains the keys. Default: all keys have their defaults." placeholder:"FILE" type:"path"`
	Join   string `name:"join-file" help:"Enrol with the token in FILE, then run. - reads it from standard input." placeholder:"FILE"`
}

// Help is the text of --help.
func (nodeRun) Help() string {
	return `Give --join-file once, to enrol the node. An enrolled node continues where it was, with or without
it. Enrolling also stores in the context where the node is, so that choir data, predict and
feedback find it.

SIGTERM stops the node; it sends unfinished updates after the next start. SIGHUP reads the
configuration again: a new log level takes effect at once, and the log names the keys that need a
restart. If CHOIR_NAME is set in the environment, it replaces name in the configuration, so that
many nodes can share one file.

Example: choir node --join-file n1.token --config n1.yaml`
}

// nodeFile is a node's configuration.
type nodeFile struct {
	// name in its certificate, which cannot change; CHOIR_NAME overrides it; default: the host name
	Name string `yaml:"name"`
	// directory for keys, data and unfinished work, for one process only; default: choir/node in
	// XDG_DATA_HOME or ~/.local/share
	Dir string `yaml:"dir"`
	// host:port of the prediction server; "" for none. Beyond loopback it needs certificate and key,
	// and callers need the token from http.token in dir
	HTTP string `yaml:"http"`
	GRPC string `yaml:"grpc"` // host:port of the prediction server over gRPC
	// origins of web pages that may ask for predictions, such as https://shop.example
	Origins     []string `yaml:"origins"`
	Certificate string   `yaml:"certificate"` // PEM file with the prediction server's TLS certificate
	Key         string   `yaml:"key"`         // PEM file with that certificate's key, mode 0600
	// variant to serve: float32, int8, pruned-int8, student or student-int8. If a release lacks it,
	// the node serves int8, then float32
	Variant string `yaml:"variant"`
	// the models whose releases the node fetches and serves; default: all. It trains for all jobs that
	// fit a table
	Models []string `yaml:"models"`
	// serve a release even if it does clearly worse on this node's validation rows
	ServeWorse bool `yaml:"serve_worse"`
	// YAML file with your own reply text for each class; "" is for answers without a class
	Replies string `yaml:"replies"`
	Hours   string `yaml:"hours"` // local hours in which the node trains, such as 22-6; default: all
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
	// which jobs the node takes part in; see docs/explanation/differential-privacy.md and docs/explanation/secure-aggregation.md
	Policy node.Policy `yaml:"policy"`
	// your program that trains external models; see docs/how-to/trainer.md
	Trainer node.TrainerConfig `yaml:"trainer"`

	daemon.LogKeys
	daemon.UnsealKeys
}

// readNode reads a configuration. Paths in it are relative to the file. An empty path gives the
// defaults.
func readNode(path string) (nodeFile, error) {
	d := node.DefaultConfig()
	f := nodeFile{HTTP: "127.0.0.1:8080", Variant: d.Variant, Poll: d.Poll,
		LogKeys: daemon.DefaultLog, UnsealKeys: daemon.DefaultUnseal}
	if path != "" {
		if err := yamlfile.Read(path, &f); err != nil {
			return f, cli.FileError("configuration", err)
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
			return f, cli.WithHint(fmt.Errorf("cannot find the node's directory: %w", err),
				"set dir in the configuration")
		}
		f.Dir = filepath.Join(cmp.Or(os.Getenv("XDG_DATA_HOME"), filepath.Join(base, ".local", "share")),
			"choir", "node")
	}
	if f.Models != nil && strings.Join(f.Models, "") == "" {
		return f, daemon.InFile(path, f, setting.Errorf("Models",
			` is empty; leave it out to serve all models, or write http: "" to serve none`))
	}
	return f, daemon.InFile(path, f,
		cmp.Or(f.LogKeys.Check(), f.UnsealKeys.Check(), f.checkTrainer(), f.checkKeep(),
			f.config().Validate()))
}

// checkTrainer refuses a command under the systemd unit, which promises to keep trainers from the
// node's keys.
func (f nodeFile) checkTrainer() error {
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

func (f nodeFile) checkKeep() error {
	for _, table := range slices.Sorted(maps.Keys(f.KeepTables)) {
		if keep := f.KeepTables[table]; keep != 0 && keep < store.MinKeep {
			return setting.Errorf("keep_tables", " has %v for %s, want at least 1h, such as 90d", keep, table)
		}
	}
	return nil
}

func (f nodeFile) config() node.Config {
	c := node.DefaultConfig()
	c.Name, c.Dir, c.HTTP, c.Certificate, c.Key, c.Variant = f.Name, f.Dir, f.HTTP, f.Certificate,
		f.Key, f.Variant
	c.GRPC, c.Origins, c.ServeWorse = f.GRPC, strings.Join(f.Origins, ","), f.ServeWorse
	c.Models, c.Keep = strings.Join(f.Models, ","), f.Keep
	c.Hours, c.OnlyOnPower, c.Health, c.Poll = f.Hours, f.OnlyOnPower, f.Health, f.Poll
	c.Memory, c.RoundRows, c.Erasures = f.Memory, f.RoundRows, f.Erasures
	c.Metrics, c.Policy, c.Bandwidth = scrape.Config(f.Metrics), f.Policy, f.Bandwidth
	return c
}

// limitMemory makes the garbage collector keep this process within the node's memory, or within
// GOMEMLIMIT if that is less.
func (f nodeFile) limitMemory() (undo func()) {
	before := debug.SetMemoryLimit(-1)
	debug.SetMemoryLimit(min(before, f.config().SoftLimit()))
	return func() { debug.SetMemoryLimit(before) }
}

// readReplies reads the owner's texts for the labels that models name.
func readReplies(path string) (replies map[string]string, err error) {
	if path != "" {
		err = cli.FileError("replies", yamlfile.Read(path, &replies))
	}
	return replies, err
}

// Run runs the node until it is told to stop.
func (c *nodeRun) Run(ctx context.Context, t *cli.Terminal, version cli.Version) (err error) {
	file, err := readNode(c.Config)
	if err != nil {
		return err
	}
	log, level, err := file.Start(t.Err)
	if err != nil {
		return err
	}
	log = log.With("node", file.Name)
	if err := tunnel.Check(); err != nil { // predictions do not need the proxy, so the node starts
		log.Error("the proxy cannot be used", "error", err)
	}
	replies, err := readReplies(file.Replies)
	if err != nil {
		return err
	}
	cfg, deps := file.config(),
		node.Deps{Replies: replies, Trainer: file.Trainer, Log: log, Dial: daemon.DialOut, Now: clock.Now,
			Rand: rand.Reader, Keys: daemon.NewKeyring(t, file.UnsealKeys).Open,
			Version:    string(version),
			KeepTables: file.KeepTables}
	defer file.limitMemory()()
	if c.Join != "" {
		if err := c.Enrol(ctx, cfg, deps); err != nil {
			return daemon.StartError(daemon.InFile(c.Config, file, err))
		}
	}
	n, err := node.New(cfg, deps)
	if err != nil {
		if errors.Is(err, node.ErrNotEnrolled) {
			return c.notEnrolled(err)
		}
		return daemon.StartError(daemon.InFile(c.Config, file, err))
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	daemon.ReloadOnHangup(ctx, log, level, file, func() (any, error) { return readNode(c.Config) })
	log.Info("node starts", "predictions", n.Address(), "version", string(version))
	if err := n.Run(ctx); err != nil {
		return err
	}
	log.Info("node has stopped")
	return nil
}

// notEnrolled adds a hint. If --join-file was given, the error is that its file is missing: Enrol
// ignores that for enrolled nodes.
func (c *nodeRun) notEnrolled(err error) error {
	if _, missing := daemon.ReadToken(c.Join); c.Join != "" && missing != nil {
		return missing
	}
	return cli.WithHint(err, "enrol it with a token: choir node --join-file TOKEN-FILE --config FILE")
}

// Enrol enrols the node. It does nothing if the node is enrolled and the token's file is gone.
func (c *nodeRun) Enrol(ctx context.Context, cfg node.Config, deps node.Deps) error {
	token, err := daemon.ReadToken(c.Join)
	if err != nil {
		if _, gone := os.Stat(filepath.Join(cfg.Dir, "identity")); gone == nil &&
			errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	}
	if err := node.Enrol(ctx, cfg, deps, token); err != nil {
		return daemon.EnrolError(err)
	}
	return rememberConfig(c.ContextFlag, c.Config)
}

// nodeContext is node.yaml in a context. It names the configuration of this machine's node.
type nodeContext struct {
	Config string `yaml:"config"`
}

// rememberConfig writes the path of a node's configuration into the context, unless the context
// names one already.
func rememberConfig(c client.ContextFlag, config string) error {
	dir, err := c.Dir()
	if err != nil || config == "" {
		return err
	}
	path := filepath.Join(dir, "node.yaml")
	if _, err := os.Lstat(path); err == nil {
		return nil
	}
	if err := osfile.MkdirAll(dir); err != nil {
		return fmt.Errorf("write context: %w", err)
	}
	return seal.WriteFile(path,
		fmt.Appendf(nil, "# Where this machine's node is configured. Written by choir node --join-file.\nconfig: %q\n", config))
}

// nodeFlag is the flag --config, which finds the node of this machine.
type nodeFlag struct {
	client.ContextFlag
	Config string `help:"The node's configuration. Default: the one that the context names." placeholder:"FILE" env:"CHOIR_NODE"`
}

// file reads the node's configuration.
func (n nodeFlag) file() (nodeFile, error) {
	if n.Config != "" {
		return readNode(n.Config)
	}
	dir, err := n.Dir()
	if err != nil {
		return nodeFile{}, err
	}
	var known nodeContext
	path := filepath.Join(dir, "node.yaml")
	if err := yamlfile.Read(path, &known); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nodeFile{}, err
	}
	f, err := readNode(known.Config)
	if err != nil && known.Config != "" {
		return f, cli.WithHint(err, path+" names this file; use --config for another one")
	}
	return f, err
}

// nodeReseal is `choir node reseal`.
type nodeReseal struct {
	nodeFlag
	daemon.ResealFlags
}

// Help is the text of --help.
func (nodeReseal) Help() string {
	return daemon.ResealHelp + "Example: choir node reseal --config n1.yaml"
}

// Run changes how the node's keys are sealed.
func (c *nodeReseal) Run(_ context.Context, t *cli.Terminal) error {
	file, err := c.file()
	if err != nil {
		return err
	}
	return c.Reseal(t, file.Dir, file.UnsealKeys)
}
