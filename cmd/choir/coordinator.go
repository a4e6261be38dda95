package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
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
	"choir.example/coordinator"
	"choir.example/coordinator/state"
	"choir.example/internal/metrics/scrape"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/setting"
	"choir.example/privacy/seal"
)

// coordinatorCommand is `choir coordinator`.
type coordinatorCommand struct {
	Run    coordinatorRun    `cmd:"" default:"withargs" help:"Run a coordinator: found a federation, join one, or continue."`
	Ready  coordinatorReady  `cmd:"" help:"Check whether the coordinator is ready, for probes."`
	Reseal coordinatorReseal `cmd:"" help:"Seal the coordinator's keys in another way."`
}

// coordinatorRun is `choir coordinator [run]`.
type coordinatorRun struct {
	client.ContextFlag
	client.RootFlags
	Config    string   `help:"Configuration, YAML. docs/reference/configuration.md explains the keys." required:"" placeholder:"FILE" type:"path"`
	Bootstrap bool     `help:"Found a federation: make the root key and the first operator's credential, then run." xor:"how"`
	Join      string   `help:"Join a federation with the token in FILE: ask to join, wait until an operator approves, then run. - reads the token from standard input. You can also give the token itself, but others on this machine can then read it in the process list." placeholder:"FILE" xor:"how"`
	Officers  []string `name:"officer-request" help:"With --bootstrap: a request from choir credential request, for an officer. The certificate is written beside it, and the audit log's first record pins the key. Repeat it for several officers." placeholder:"FILE" type:"path"`
	Operator  string   `help:"Name of the first operator. Default: your user name." placeholder:"NAME"`
}

// Help is the text of --help.
func (coordinatorRun) Help() string {
	return `Give --bootstrap or --join once, to make the coordinator's directory; later start it with --config
alone. You may repeat --join: a coordinator that has joined continues where it was.

SIGTERM stops the coordinator; if it leads, it hands leadership over first. SIGHUP reads the
configuration again: a new log level takes effect at once, and the log names the keys that need a
restart. If CHOIR_NAME and CHOIR_ADDRESS are set in the environment, they replace name and address
in the configuration, so that several coordinators can share one file.

Example: choir coordinator --bootstrap --config c1.yaml --root-key root.key`
}

// coordinatorFile is a coordinator's configuration.
type coordinatorFile struct {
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

// readCoordinator reads a configuration. Paths in it are relative to the file.
func readCoordinator(path string) (coordinatorFile, error) {
	d := coordinator.DefaultConfig()
	f := coordinatorFile{
		LogKeys: daemon.DefaultLog, UnsealKeys: daemon.DefaultUnseal, Heartbeat: d.Heartbeat,
		BatchUpdates: d.BatchUpdates,
		BatchDelay:   d.BatchDelay, Officer: "optional",
		Uploads: d.Uploads, MaxUpdate: d.MaxUpdate, EpochLife: d.EpochLife,
	}
	if err := yamlfile.Read(path, &f); err != nil {
		return f, cli.FileError("configuration", err)
	}
	f.Name, f.Address = daemon.FromEnvironment("name", f.Name),
		daemon.FromEnvironment("address", f.Address)
	for _, k := range []struct{ key, value string }{{"name", f.Name}, {"dir", f.Dir},
		{"address", f.Address}} {
		if k.value == "" {
			return f, cli.WithHint(fmt.Errorf("%s: %s is missing", path, k.key),
				"deploy/local/c1.yaml is a commented example")
		}
	}
	yamlfile.ResolvePaths(path, append(f.Metrics.Files(), &f.Dir, &f.PassphraseFile)...)
	if f.Officer != "optional" && f.Officer != "required" {
		return f, daemon.InFile(path, f,
			setting.Errorf("officer", " is %.40q, want required or optional", f.Officer))
	}
	c := f.config()
	// the directory has the real values
	c.Cluster, c.Voters = cmp.Or(c.Cluster, "unknown"), []coordinator.Voter{{Name: c.Name}}
	return f, daemon.InFile(path, f, cmp.Or(f.LogKeys.Check(), f.UnsealKeys.Check(), c.Validate()))
}

func (f coordinatorFile) config() coordinator.Config {
	c := coordinator.DefaultConfig()
	c.Name, c.Cluster, c.Address, c.Listen, c.Dir = f.Name, f.Cluster, f.Address, f.Listen, f.Dir
	c.Heartbeat, c.BatchUpdates, c.BatchDelay, c.Uploads, c.MaxUpdate = f.Heartbeat, f.BatchUpdates,
		f.BatchDelay, f.Uploads, f.MaxUpdate
	c.Health, c.EpochLife, c.Metrics = f.Health, f.EpochLife, scrape.Config(f.Metrics)
	c.OfficerRequired, c.Memory = f.Officer == "required", f.Memory
	return c
}

// Run runs the coordinator until it is told to stop.
func (c *coordinatorRun) Run(ctx context.Context, t *cli.Terminal, version cli.Version) error {
	if len(c.Officers) > 0 && !c.Bootstrap {
		return cli.Usage("--officer-request goes with --bootstrap",
			"to add an officer later, use choir credential create officer --request FILE")
	}
	file, err := readCoordinator(c.Config)
	if err != nil {
		return err
	}
	log, level, err := file.Start(t.Err)
	if err != nil {
		return err
	}
	log = log.With("coordinator", file.Name)
	cfg, deps := file.config(), coordinator.Deps{Log: log, Dial: daemon.DialTCP, Now: clock.Now,
		Rand: rand.Reader, Keys: daemon.NewKeyring(t, file.UnsealKeys).Open,
		Version: string(version)}
	if !coordinator.Furnished(cfg.Dir) && (c.Bootstrap || c.Join != "") {
		// Listen before anything is written or sent that fixes the address.
		if deps.Listener, err = net.Listen("tcp", cmp.Or(cfg.Listen, cfg.Address)); err != nil {
			return c.explain(file, err)
		}
		defer deps.Listener.Close() // Run closes it, unless something fails before
	}
	switch {
	case c.Bootstrap:
		err = c.FoundFederation(t, cfg, deps)
		debug.FreeOSMemory() // gives back 256 MiB of scrypt
	case c.Join != "":
		err = c.JoinFederation(ctx, cfg, deps)
	}
	if err != nil {
		return c.explain(file, err)
	}
	replica, err := coordinator.New(cfg, deps)
	if err != nil {
		return c.explain(file, err)
	}
	daemon.ReloadOnHangup(ctx, log, level, file,
		func() (any, error) { return readCoordinator(c.Config) })
	log.Info("coordinator starts", "address", file.Address, "version", string(version))
	if err := replica.Run(ctx); err != nil {
		return c.explain(file, err)
	}
	log.Info("coordinator has stopped")
	return nil
}

// explain adds the file, the line and a hint to an error.
func (c *coordinatorRun) explain(file coordinatorFile, err error) error {
	if errors.Is(err, coordinator.ErrNoIdentity) {
		return cli.WithHint(err,
			"start it the first time with choir coordinator --bootstrap or --join TOKEN-FILE")
	}
	if errors.Is(err, state.ErrNewer) {
		return cli.WithHint(err,
			"install the version that the other coordinators run and start again; no data is lost")
	}
	return daemon.StartError(daemon.InFile(c.Config, file, err))
}

// JoinFederation asks to join and waits for the approval. It does nothing if the coordinator has joined
// before.
func (c *coordinatorRun) JoinFederation(
	ctx context.Context, cfg coordinator.Config, deps coordinator.Deps,
) error {
	if coordinator.Furnished(cfg.Dir) {
		return nil
	}
	token, err := daemon.ReadToken(c.Join)
	if err != nil {
		return err
	}
	if err := token.Check(clock.Now()); err != nil {
		return daemon.JoinError(err)
	}
	if err := coordinator.Join(ctx, cfg, deps, token); err != nil {
		return daemon.JoinError(err)
	}
	deps.Log.Info("this coordinator has joined")
	return nil
}

// FoundFederation makes the root key, the first operator's context and the coordinator's directory. After
// a crash in between, the same command completes the rest.
func (c *coordinatorRun) FoundFederation(
	t *cli.Terminal, cfg coordinator.Config, deps coordinator.Deps,
) error {
	if coordinator.Furnished(cfg.Dir) {
		return cli.WithHint(fmt.Errorf("%s already belongs to a coordinator of a federation",
			cfg.Dir), "start it without --bootstrap: choir coordinator --config "+c.Config)
	}
	if cfg.Cluster == "" {
		return cli.WithHint(fmt.Errorf("%s: cluster is missing", c.Config),
			"give the federation a name, such as cluster: shop")
	}
	dir, err := c.ContextFlag.Dir()
	if err != nil {
		return err
	}
	root, err := c.root(t, cfg, dir)
	if err != nil {
		return err
	}
	if cfg.Officers, err = c.officers(t, root); err != nil {
		return err
	}
	if err := coordinator.Found(cfg, deps, root); err != nil {
		return err
	}
	fmt.Fprintf(t.Err, "federation %s is founded\n  root key     %s (keep it off this machine; it certifies coordinators and people)\n  fingerprint  %s\n  context      %s\n",
		cfg.Cluster, c.RootKey, root.Fingerprint(), dir)
	return nil
}

// officers certifies the officers' requests and returns the fingerprints of their keys.
func (c *coordinatorRun) officers(t *cli.Terminal, root *seal.Root) (prints [][]byte, err error) {
	for _, path := range c.Officers {
		name, key, err := readRequest(path)
		if err != nil {
			return nil, err
		}
		chain, err := root.Certify(seal.RoleOfficer, name, key, clock.Now(), client.PersonLife)
		if err != nil {
			return nil, err
		}
		out := certificateBeside(path)
		if err := client.WritePEM(out, "CERTIFICATE", chain...); err != nil {
			return nil, err
		}
		print := seal.KeyFingerprint(key)
		fmt.Fprintf(t.Err, "officer %s: certificate %s; fingerprint of the pinned key: %x\n", name, out,
			print)
		prints = append(prints, print[:])
	}
	slices.SortFunc(prints, bytes.Compare)
	return slices.CompactFunc(prints, bytes.Equal), nil
}

// root makes the root key and the context, or opens those of an interrupted bootstrap.
func (c *coordinatorRun) root(
	t *cli.Terminal, cfg coordinator.Config, dir string,
) (*seal.Root, error) {
	_, noRoot := os.Lstat(c.RootKey)
	old, noContext := client.Open(dir)
	_, noFile := os.Lstat(filepath.Join(dir, "context.yaml"))
	switch {
	case noFile == nil && noContext != nil:
		return nil, noContext
	case noContext == nil &&
		(old.Cluster != cfg.Cluster || !slices.Equal(old.Addresses, []string{cfg.Address}) ||
			noRoot != nil):
		return nil, cli.WithHint(fmt.Errorf("%s is already the context of federation %s", dir,
			old.Cluster),
			"name another directory with --context; to add a coordinator to that federation, use --join")
	case noContext == nil:
		return c.OpenRoot(t, old)
	case noRoot == nil:
		return nil, cli.WithHint(fmt.Errorf("%s already exists: it is the root key of a federation",
			c.RootKey), "name another file with --root-key; to add a coordinator to that federation, use --join")
	}
	pass, err := c.ReadPassphrase(t, true)
	if err != nil {
		return nil, err
	}
	at := clock.Now()
	root, err := seal.NewRoot(cfg.Cluster, at, rand.Reader)
	if err != nil {
		return nil, err
	}
	if err := seal.WriteRootKey(c.RootKey, root, pass, t.Work); err != nil {
		return nil, err
	}
	return root, createContext(dir, c.Operator, cfg.Cluster, cfg.Address, root, at)
}

// createContext writes the context of a federation's first operator. The operator's name may be
// empty.
func createContext(dir, operator, cluster, address string, root *seal.Root, at time.Time) error {
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		return err
	}
	chain, err := root.Certify(seal.RoleOperator, operatorName(operator),
		key.Public().(ed25519.PublicKey), at, client.PersonLife)
	if err != nil {
		return err
	}
	if err := osfile.MkdirAll(dir); err != nil {
		return err
	}
	if err := client.SaveCredential(dir, seal.RoleOperator,
		&seal.Credential{Chain: chain, Key: key}); err != nil {
		return err
	}
	return client.Save(dir, client.ContextFile{Cluster: cluster, Root: root.Fingerprint(),
		Addresses: []string{address}}, seal.LineageFrom(root.Certificate()))
}

// operatorName returns the given name, or else the user name without characters that certificates
// do not allow.
func operatorName(given string) string {
	if given != "" {
		return given
	}
	if u, err := user.Current(); err == nil {
		name := strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
				return r
			}
			return -1
		}, u.Username)
		if name != "" {
			return name
		}
	}
	return "operator"
}

// coordinatorReseal is `choir coordinator reseal`.
type coordinatorReseal struct {
	daemon.ResealFlags
	Config string `help:"The coordinator's configuration." required:"" placeholder:"FILE" type:"path"`
}

// Help is the text of --help.
func (coordinatorReseal) Help() string {
	return daemon.ResealHelp + "Example: choir coordinator reseal --config c1.yaml"
}

// Run changes how the coordinator's keys are sealed.
func (c *coordinatorReseal) Run(_ context.Context, t *cli.Terminal) error {
	file, err := readCoordinator(c.Config)
	if err != nil {
		return err
	}
	return c.Reseal(t, file.Dir, file.UnsealKeys)
}
