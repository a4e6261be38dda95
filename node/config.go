package node

import (
	outside "choir.example/internal/job/trainer"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/telemetry/scrape"
	"choir.example/model"
	"choir.example/node/inference"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// Config is the configuration of a node. Start from DefaultConfig.
type Config struct {
	// name of this node in the federation: at most 63 of a-z, 0-9, '.', '_' and '-'
	Name string
	Dir  string // directory for keys, data and unfinished work; created with mode 0700
	// address of the prediction server; empty: none. Beyond loopback it needs Certificate and Key.
	HTTP string
	// address of the prediction server over gRPC; empty: none. It needs HTTP, too, and the same files.
	GRPC string
	// fetch releases and answer through Node.Handler, even without HTTP
	InProcess bool
	// variant of a release to serve; default int8, which also replaces a variant that a release lacks
	Variant string
	// serve releases that do clearly worse on this node's validation rows than the one in use, too
	ServeWorse bool
	// train a model on this node's rows alone after a release, for Status to compare; default true
	Alone bool
	// adapt releases to this node's rows, and serve that; nil: as their jobs say, but never in a
	// private job or under a policy of differential privacy
	Personalise *bool
	// Report false keeps live quality, drift, import times and canary counts here. nil is true.
	Report *bool
	Poll   time.Duration // how long a poll waits for work, in [100 ms, 30 s]; default 20 s

	// exact: answer queries about the rows, unless the node protects them or Report is false;
	// none or empty: answer none
	Queries string

	// Certificate and Key are PEM files for TLS on the prediction server; set both or neither. Beyond
	// loopback the server requires the bearer token in Dir/http.token.
	Certificate, Key string

	// RequireToken makes the prediction server require the bearer token on loopback, too. Health
	// probes and Node.Handler need none.
	RequireToken bool

	// Origins are the origins of web pages that may use the prediction server, separated by commas,
	// such as https://shop.example. It refuses all other pages. Programs other than browsers send no
	// origin.
	Origins string

	// most that the node sends to coordinators, and most that it receives, such as "256kbit/s"; empty:
	// no limit
	Bandwidth string

	// memory that the node stays within, such as "64MiB", at least 48MiB; empty: half of the
	// machine's or container's. Rows that do not fit are read from the store in each round. See also
	// SoftLimit.
	Memory string
	// most rows of a table that a round trains on, the newest; 0: 1,048,576. Recommenders and private
	// jobs train on all.
	RoundRows int

	// hours of the day in which it trains, such as "22-6" or "22-6 Asia/Tokyo"; empty: all
	Hours       string
	OnlyOnPower bool // train only while the machine is not on battery
	// serve the owner's commands over the socket Dir/node.sock while running; default true
	Control bool
	Health  string // loopback address for /healthz, /readyz and /metrics; empty: none

	// serves /metrics to collectors on other machines; zero: off
	Metrics scrape.Config

	// how long rows are kept, at least an hour; 0: for ever. Deps.KeepTables has exceptions.
	Keep time.Duration

	Erasures ErasureConfig // delay and daily limit of erasures that officers order

	Policy Policy // in which jobs the node takes part; zero: all

	// the models whose releases the node fetches and serves, separated by commas, at most 64; empty:
	// all
	Models string
}

// DefaultConfig returns the configuration of a node without a prediction server.
func DefaultConfig() Config {
	return Config{Variant: "int8", Poll: 20 * time.Second, Control: true, Alone: true}
}

// namePattern matches names that certificates and the federation's records accept.
var namePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// Validate returns an error that names the first missing or invalid field.
func (c Config) Validate() error {
	if err := c.check(); err != nil {
		return fmt.Errorf("node config: %w", err)
	}
	return nil
}

const (
	exactQueries = "exact"
	minPoll      = 100 * time.Millisecond
)

func (c Config) consent() training.Consent {
	return training.Consent{Exact: c.Queries == exactQueries,
		NoReports: c.Report != nil && !*c.Report}
}

func (c Config) check() error {
	if c.Name == "" || c.Dir == "" {
		return setting.Errorf("Name", " and Dir are required")
	}
	if !namePattern.MatchString(c.Name) {
		return setting.Errorf("Name",
			" is %q, want at most 63 of a-z, 0-9, ., _ and -, starting with a letter or digit", c.Name)
	}
	if c.Poll < minPoll || c.Poll > 30*time.Second {
		return setting.Errorf("Poll", " is %v, want 100ms to 30s", c.Poll)
	}
	if names := model.Variants(); !slices.Contains(names, c.Variant) {
		return setting.Errorf("Variant", " is %q, want one of %s", c.Variant, strings.Join(names, ", "))
	}
	if c.Keep != 0 && c.Keep < store.MinKeep {
		return setting.Errorf("Keep", " is %v, want at least 1h, such as 90d", c.Keep)
	}
	if !slices.Contains([]string{"", "none", exactQueries}, c.Queries) {
		return setting.Errorf("Queries", " is %.40q, want exact or none", c.Queries)
	}
	if err := c.checkModels(); err != nil {
		return err
	}
	if err := schedule.CheckHours(c.Hours); err != nil {
		return setting.Errorf("Hours", " is %q, %w", c.Hours, err)
	}
	if _, err := transport.ParseBandwidth(c.Bandwidth); err != nil {
		return setting.Errorf("Bandwidth", " is %q, %w", c.Bandwidth, err)
	}
	if _, err := c.budget(); err != nil {
		return err
	}
	if c.Health != "" {
		if loopback, err := inference.IsLoopbackAddress(c.Health); err != nil || !loopback {
			return setting.Errorf("Health", " is %s, want a loopback address such as 127.0.0.1:9102",
				c.Health)
		}
	}
	if err := cmp.Or(c.Metrics.Check(), c.rules().Check(), c.Erasures.Check()); err != nil {
		return err
	}
	return c.server().Validate()
}

// maxModels is the most models that Config.Models may name; coordinators keep no more.
const maxModels = 64

// models returns the names in Models; nil stands for all.
func (c Config) models() []string {
	if c.Models == "" {
		return nil
	}
	return strings.Split(c.Models, ",")
}

func (c Config) checkModels() error {
	for _, name := range c.models() {
		if !namePattern.MatchString(name) {
			return setting.Errorf("Models", " has %.70q, want names of models, such as purchase", name)
		}
	}
	if n := len(c.models()); n > maxModels {
		return setting.Errorf("Models", " has %d names, want at most %d", n, maxModels)
	}
	return nil
}

func (c Config) budget() (examples.Budget, error) {
	b, err := examples.NewBudget(c.Memory, c.RoundRows)
	switch {
	case err != nil:
		return b, setting.Errorf("Memory", " is %q, %w", c.Memory, err)
	case c.RoundRows < 0 || c.RoundRows > 1<<30:
		return b, setting.Errorf("RoundRows", " is %d, want 1 to %d, or 0 for %d", c.RoundRows, 1<<30,
			examples.DefaultMaxRows)
	}
	return b, nil
}

// SoftLimit returns the value for debug.SetMemoryLimit that keeps garbage within a valid Memory, if
// the node is alone in its process. The node does not set it, because it binds the whole program.
func (c Config) SoftLimit() int64 {
	b, _ := c.budget()
	return b.SoftLimit()
}

// server returns the configuration of the prediction server.
func (c Config) server() inference.Config {
	return inference.Config{Dir: c.Dir, HTTP: c.HTTP, GRPC: c.GRPC,
		Certificate: c.Certificate,
		Key:         c.Key,
		Origins:     c.Origins, RequireToken: c.RequireToken}
}

// Deps are what a node needs and does not own.
type Deps struct {
	Log  *slog.Logger                                                // never nil
	Dial func(ctx context.Context, address string) (net.Conn, error) // TCP; TLS is added on top
	// the machine's clock, which may be wrong; safe for concurrent use
	Now func() time.Time
	// crypto/rand.Reader, except in tests
	Rand io.Reader
	// opens the data key in a directory; nil means seal.OpenKeys
	Keys func(dir string) (*seal.Box, error)
	// the zero value ignores all events
	Observe Observer
	Version string        // of the program, for display
	Trainer TrainerConfig // of external models; the zero value for none
	// how long some tables keep their rows, by name, in place of Config.Keep; may be nil
	KeepTables map[string]time.Duration
	// takes the place of the port Config.HTTP, and is closed with the node; may be nil
	Listener net.Listener

	// For experiments, whose nodes have no data of their own and may use algorithms from outside
	// choir; nil in a deployment.
	Lab       Simulation
	Chance    protect.Chance    // of private jobs
	Algorithm jobspec.Builder   // replaces the job's algorithm; safe for concurrent use
	Replies   map[string]string // the owner's texts for the labels that models name; may be nil
}

// dataKey opens the data key of a node's directory.
func (d Deps) dataKey(dir string) (*seal.Box, error) {
	open := d.Keys
	if open == nil {
		open = func(dir string) (*seal.Box, error) { return seal.OpenKeys(dir, d.Rand) }
	}
	return DataKey(dir, open)
}

// DataKey opens the data key of a node's directory. It calls open with the directory of keys; open
// makes a key if there is none. DataKey refuses a directory with files that a lost key sealed.
func DataKey(dir string, open func(keys string) (*seal.Box, error)) (*seal.Box, error) {
	keys := filepath.Join(dir, "keys")
	// The error names the first that exists, so the most valuable come first.
	sealed := append([]string{identity.File, store.FileName, store.KeysFileName, "spool/*", "carry/*",
		store.ErasedFileName, store.TablesDir + "/*/" + store.FileName, masking.Dir + "/*"},
		identity.TrustFiles()...)
	if err := seal.KeyLost(keys, dir, sealed...); err != nil {
		return nil, fmt.Errorf("%w: this node's identity and data are lost unless you put back a "+
			"copy of %s; otherwise start again with an empty directory, another name and a new token, "+
			"and restore a data backup", err, keys)
	}
	return open(keys)
}

// Observer receives events as they happen, in the goroutine in which they happen, which waits for
// it. Any field may be nil. The observer may keep a payload but must not change it.
type Observer struct {
	// before the first byte of an update is sent
	Sending func(job string, round uint64, attempt uint32, payload []byte)
	// in a masked round, before the node announces its keys: the update as a plain payload, which
	// never leaves the process
	Holding func(job string, round uint64, attempt uint32, payload []byte)
	// when a step of a masked round begins, before the node does anything for it: keys, shares,
	// input, confirm, unmask or probe. If Run's context ends during the call, the node does not take
	// the step. A round that was prepared ahead passes keys and shares when the node has trained.
	Step func(job string, round uint64, attempt uint32, step string)
	// a masked payload or probe, before it is signed. A change acts like a fault of the machine.
	Masked func(masked []byte)
	// verified receipt for an update; a masked update may yet be left out of the sum
	Receipt func(r audit.Receipt, payload []byte)
	Refused func(r audit.Refusal) // verified refusal
	Started func()                // Run has loaded the stored releases and serves them
	// a release was verified and is now in use
	Released func(model string, version uint64, variant string)
}

// Policy says in which jobs the owner lets a node take part. The zero value allows all.
type Policy = policy.Policy

func (c Config) rules() policy.Rules { return policy.Rules(c.Policy) }

// TrainerConfig names the program that trains and runs external models; see docs/how-to/trainer.md.
type TrainerConfig = outside.Config
