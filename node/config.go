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
	"choir.example/node/internal/examples"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/inference"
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
	// Name is the node's name in the federation. It has at most 63 characters from a-z, 0-9, '.',
	// '_' and '-'.
	Name string
	Dir  string // directory for keys, data and unfinished work; created with mode 0700
	// Device makes the node a device, which holds one person's rows and takes only jobs with
	// `population: devices`. Its name is derived from its key, so Name must be empty. A device
	// ignores Alone, ServeWorse, Report, Queries and Erasures: it executes erasure orders at once.
	Device bool
	// HTTP is the address of the prediction server. If it is empty, the server does not listen. A
	// non-loopback address requires Certificate and Key.
	HTTP string
	// GRPC is the gRPC address of the prediction server. If it is empty, gRPC is disabled.
	// Otherwise the HTTP field must be set too. Both protocols use the same certificate, key and
	// token.
	GRPC string
	// InProcess makes the node fetch releases and serve predictions through Node.Handler, even if
	// the HTTP field is empty.
	InProcess bool
	// Variant selects which variant of each release the node serves. The default is int8. The node
	// also uses int8 if a release lacks the selected variant.
	Variant string
	// ServeWorse makes the node serve a new release even if it performs clearly worse than the
	// current one on the node's validation rows.
	ServeWorse bool
	// Alone makes the node train a local model on its own rows after each release, so that Status
	// can compare the two models. The default is true.
	Alone bool
	// Personalise controls whether the node adapts releases to its own rows and serves the
	// resulting personal models. If it is nil, each job's setting applies, with two exceptions:
	// private jobs are not personalised, and neither is any job if the node's policy requires
	// differential privacy.
	Personalise *bool
	// Report controls whether the node sends live metrics, drift, import times, canary counts,
	// alert codes and value proposals to the coordinators. nil means true.
	Report *bool
	// AlertCodes is the owner's agreement to alert codes. Only a node that was masked, or required
	// masks, before version 7 needs it.
	AlertCodes bool
	// Poll is how long each request to the coordinators waits for new work. It must be between 100
	// ms and 30 s, and the default is 20 s.
	Poll time.Duration

	// Queries controls whether the node responds to queries about its rows. With "exact", the node
	// responds unless its rows are protected or Config.Report is false. With "none" or "", it
	// declines all queries.
	Queries string

	// Certificate and Key are PEM files for TLS on the prediction server; set both or neither. On a
	// non-loopback address, the server requires a bearer token: Dir/http.token, or
	// Dir/predict.token, which can only predict.
	Certificate, Key string

	// RequireToken says whether predictions on a loopback address need a bearer token. If it is nil,
	// a model that reads stored rows needs one, and other models give their personal prediction only
	// with one. Health probes and Node.Handler never need a token.
	RequireToken *bool

	// Origins is a comma-separated list of the web origins that may use the prediction server, such
	// as https://shop.example. Requests from other web pages are rejected. Programs other than
	// browsers send no origin and are not affected.
	Origins string

	// Bandwidth limits the traffic with the coordinators in each direction, for example to
	// "256kbit/s". If it is empty, there is no limit.
	Bandwidth string

	// Memory is the node's memory limit, such as "64MiB", and must be at least 48MiB. If it is
	// empty, the limit is half of the machine's or container's memory. Rows that do not fit are
	// read from the store in each round. See also SoftLimit.
	Memory string
	// RoundRows is the maximum number of a table's rows that a round trains on. The newest rows are
	// used, and 0 means 1,048,576. Recommenders and private jobs always train on all rows.
	RoundRows int

	// Hours restricts training to certain hours of the day, such as "22-6" or "22-6 Asia/Tokyo". If
	// it is empty, the node trains at any time.
	Hours       string
	OnlyOnPower bool // train only while the machine is not on battery
	// Control makes the running node accept its owner's commands on the socket Dir/node.sock. The
	// default is true.
	Control bool
	Health  string // loopback address for /healthz, /readyz and /metrics; empty disables it

	// Metrics configures a listener that serves /metrics to collectors on other machines. It is
	// disabled by default.
	Metrics scrape.Config

	// Keep is the retention period of rows. It must be at least an hour, or 0 to keep rows forever.
	// Deps.KeepTables overrides it for individual tables.
	Keep time.Duration
	// KeepGuests is the retention period of events that name no customer, counted from their
	// arrival. It must be at least an hour, or 0 to apply only Keep to them. The default is 90 days.
	KeepGuests time.Duration

	// Erasures sets the delay and the daily limit that apply to privacy officers' erasure orders.
	Erasures ErasureConfig

	Policy Policy // restricts the jobs in which the node participates; the zero value allows all

	// Models is a comma-separated list of at most 64 model names. The node fetches and serves the
	// releases of only those models. If the list is empty, the node serves all models.
	Models string
}

// DefaultConfig returns the configuration of a node without a prediction server.
func DefaultConfig() Config {
	return Config{Variant: "int8", Poll: 20 * time.Second, Control: true, Alone: true,
		KeepGuests: 90 * 24 * time.Hour}
}

// namePattern matches the names that are valid in certificates and in the federation's records.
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

// asDevice returns the configuration with which the named device runs. One person's rows are too
// few to compare models, and too revealing to report on.
func (c Config) asDevice(name string) Config {
	c.Name, c.Alone, c.ServeWorse, c.Report, c.Queries = name, false, true, new(false), ""
	return c
}

func (c Config) check() error {
	if c.Name == "" && !c.Device || c.Dir == "" {
		return setting.Errorf("Name", " and Dir are required")
	}
	if c.Device && c.Name != "" {
		return setting.Errorf("Name", " is %q; omit it, because a device gets a random name", c.Name)
	}
	if !c.Device && !namePattern.MatchString(c.Name) {
		return setting.Errorf("Name",
			" is %q; expected at most 63 characters from a-z, 0-9, ., _ and -, starting with a letter "+
				"or digit", c.Name)
	}
	if c.Poll < minPoll || c.Poll > 30*time.Second {
		return setting.Errorf("Poll", " is %v; expected 100ms to 30s", c.Poll)
	}
	if names := model.Variants(); !slices.Contains(names, c.Variant) {
		return setting.Errorf("Variant", " is %q; expected one of %s",
			c.Variant, strings.Join(names, ", "))
	}
	if c.Keep != 0 && c.Keep < store.MinKeep {
		return setting.Errorf("Keep", " is %v; expected at least 1h, such as 90d", c.Keep)
	}
	if c.KeepGuests != 0 && c.KeepGuests < store.MinKeep {
		return setting.Errorf("KeepGuests", " is %v; expected at least 1h, such as 90d", c.KeepGuests)
	}
	if !slices.Contains([]string{"", "none", exactQueries}, c.Queries) {
		return setting.Errorf("Queries", " is %.40q; expected exact or none", c.Queries)
	}
	if err := c.checkModels(); err != nil {
		return err
	}
	if err := schedule.CheckHours(c.Hours); err != nil {
		return setting.Errorf("Hours", " is %q; %w", c.Hours, err)
	}
	if _, err := transport.ParseBandwidth(c.Bandwidth); err != nil {
		return setting.Errorf("Bandwidth", " is %q; %w", c.Bandwidth, err)
	}
	if _, err := c.budget(); err != nil {
		return err
	}
	if c.Health != "" {
		if loopback, err := inference.IsLoopbackAddress(c.Health); err != nil || !loopback {
			return setting.Errorf("Health", " is %s; expected a loopback address such as 127.0.0.1:9102",
				c.Health)
		}
	}
	if err := cmp.Or(c.Metrics.Check(), c.rules().Check(), c.Erasures.Check()); err != nil {
		return err
	}
	return c.server().Validate()
}

// maxModels is the maximum number of names in Config.Models. It matches the number of models for
// which the coordinators store a node's status.
const maxModels = 64

// models returns the names in Models. A nil result means all models.
func (c Config) models() []string {
	if c.Models == "" {
		return nil
	}
	return strings.Split(c.Models, ",")
}

func (c Config) checkModels() error {
	for _, name := range c.models() {
		if !namePattern.MatchString(name) {
			return setting.Errorf("Models", " contains %.70q; expected model names, such as purchase", name)
		}
	}
	if n := len(c.models()); n > maxModels {
		return setting.Errorf("Models", " has %d names; expected at most %d", n, maxModels)
	}
	return nil
}

func (c Config) budget() (examples.Budget, error) {
	b, err := examples.NewBudget(c.Memory, c.RoundRows)
	switch {
	case err != nil:
		return b, setting.Errorf("Memory", " is %q; %w", c.Memory, err)
	case c.RoundRows < 0 || c.RoundRows > 1<<30:
		return b, setting.Errorf("RoundRows", " is %d; expected 1 to %d, or 0 for the default of %d",
			c.RoundRows, 1<<30,
			examples.DefaultMaxRows)
	}
	return b, nil
}

// SoftLimit returns the value to pass to debug.SetMemoryLimit so that the process, including
// uncollected garbage, stays within Memory. It assumes that Memory is valid and that the process
// runs only this node. The node does not set the limit itself, because the limit applies to the
// whole process.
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

// Deps holds the dependencies that the caller provides to a node.
type Deps struct {
	Log *slog.Logger // must not be nil
	// Dial opens a TCP connection to a coordinator. The node adds TLS on top of it.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Now returns the machine's time, which may be inaccurate. It must be safe for concurrent use.
	Now func() time.Time
	// Rand must be crypto/rand.Reader, except in tests.
	Rand io.Reader
	// Keys unlocks the encryption key of the node's files. Its argument is the directory that holds
	// the key files. If the field is nil, seal.OpenKeys is used.
	Keys func(dir string) (*seal.Box, error)
	// Observe receives the node's events. The zero value ignores them.
	Observe Observer
	Version string        // program version, for display
	Trainer TrainerConfig // trainer for external models; the zero value means none
	// KeepTables overrides Config.Keep for the named tables. It may be nil.
	KeepTables map[string]time.Duration
	// Listener, if not nil, is used instead of listening on Config.HTTP. It is closed with the
	// node.
	Listener net.Listener

	// The next fields are for experiments, whose nodes have no data of their own and may use custom
	// algorithms. Leave them nil in production.
	Simulation Simulation
	Chance     protect.Chance // source of randomness for private jobs
	// Algorithm builds the training algorithm in place of the one that the job specifies. It must
	// be safe for concurrent use.
	Algorithm jobspec.Builder
	// Replies maps predicted labels to texts that the node owner has configured. The prediction
	// server returns the matching text with each prediction. The map may be nil.
	Replies map[string]string
}

// dataKey opens the key that encrypts the files in a node's directory.
func (d Deps) dataKey(dir string) (*seal.Box, error) {
	open := d.Keys
	if open == nil {
		open = func(dir string) (*seal.Box, error) { return seal.OpenKeys(dir, d.Rand) }
	}
	return DataKey(dir, open)
}

// DataKey unlocks the key that encrypts the files in a node's directory. It calls the `open`
// callback with the path of the key directory. The callback must create a key if there is none. If
// the key is missing although encrypted files exist, DataKey returns an error instead of calling
// the callback.
func DataKey(dir string, open func(keys string) (*seal.Box, error)) (*seal.Box, error) {
	keys := filepath.Join(dir, "keys")
	// If the key is missing, the error message names the first of these encrypted files that
	// exists. The most important files are therefore listed first.
	sealed := append([]string{identity.File, store.FileName, store.KeysFileName, "spool/*", "carry/*",
		store.ErasedFileName, store.TablesDir + "/*/" + store.FileName, masking.Dir + "/*"},
		identity.TrustFiles()...)
	if err := seal.KeyLost(keys, dir, sealed...); err != nil {
		return nil, fmt.Errorf("%w: restore a copy of %s. Without a copy, this node's identity and "+
			"data are lost; in that case, start again with an empty directory, a new name and a new "+
			"token, then restore a data backup", err, keys)
	}
	return open(keys)
}

// Observer holds callbacks for a node's events. Each callback runs synchronously in the goroutine
// where the event occurs. Any field may be nil. A callback may retain a payload but must not modify
// it.
type Observer struct {
	// Sending is called before the first byte of an update is sent.
	Sending func(job string, round uint64, attempt uint32, payload []byte)
	// Holding is called in a masked round, before the node announces its public keys for secure
	// aggregation. The payload argument is the unmasked update, which never leaves the process.
	Holding func(job string, round uint64, attempt uint32, payload []byte)
	// Step is called at the start of each step of the secure aggregation protocol. The `step`
	// argument is "keys", "shares", "input", "confirm", "unmask" or "probe". If Run's context is
	// cancelled during the call, the node skips the step.
	//
	// A node may perform the "keys" and "shares" steps in advance, before the round starts. The
	// calls for these two steps are then delayed until the node has trained.
	Step func(job string, round uint64, attempt uint32, step string)
	// Masked is called with each masked payload before it is signed. A test can modify the bytes to
	// simulate a hardware fault. Masked is also called with each probe. A probe is a masked vector
	// of zeros, which a node sends after its group's sum has failed a check.
	Masked func(masked []byte)
	// Receipt is called when the node has verified a coordinator's receipt for an update. In a
	// masked round, the update may still be excluded from the group's sum afterwards.
	Receipt func(r audit.Receipt, payload []byte)
	// Refused is called when the node has verified a coordinator's signed statement that an update
	// was rejected.
	Refused func(r audit.Refusal)
	// Started is called once Run has started serving the releases that were saved on disk.
	Started func()
	// Released is called when a release has been verified and is now being served.
	Released func(model string, version uint64, variant string)
}

// Policy is the node owner's restriction on the jobs in which a node participates. The zero value
// allows all jobs. See [choir.example/node/internal/policy.Policy].
type Policy = policy.Policy

func (c Config) rules() policy.Rules { return policy.Rules(c.Policy) }

// TrainerConfig configures the program that trains and runs external models; see
// docs/how-to/trainer.md and [choir.example/internal/job/trainer.Config].
type TrainerConfig = outside.Config

// shares returns how the rows that an app sends are split. A device holds out fewer than a shop,
// because an evaluation takes as many devices as it needs.
func (c Config) shares() store.Shares {
	if c.Device {
		return store.Shares{Train: 90, Validation: 10}
	}
	return store.Shares{}
}
