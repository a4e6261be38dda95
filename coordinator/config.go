package coordinator

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/memory"
	"choir.example/internal/telemetry/scrape"
	"choir.example/privacy/seal"
	"choir.example/privacy/secagg"
)

// Config says how one coordinator runs. The zero value is not usable; start from DefaultConfig.
type Config struct {
	Name    string // of this coordinator; also its raft id
	Cluster string // name of the federation
	Dir     string // directory for keys, log, blobs and spool; made with mode 0700
	Address string // host:port under which nodes and peers reach it; default: the listener's
	Listen  string // host:port to listen on, where that differs; default: Address
	Health  string // loopback host:port for /healthz, /readyz and /metrics; empty: none

	// lets the only coordinator of a federation take Address, although it is known at another one
	MayMove bool

	// where a collector on another machine reads /metrics; the zero value: nowhere
	Metrics scrape.Config

	// the founding coordinators, including this one; the same list on each. It is read from Dir if
	// Deps has no credential.
	Voters []cluster.Voter

	// SHA-256 of the officers' public keys, in order; founders write them into the genesis
	Officers [][]byte
	// makes every job of the federation need an officer's approval; false does not take that back
	OfficerRequired bool

	Heartbeat    time.Duration // raft heartbeat and election timeout, in [50 ms, 10 s]; default 500 ms
	BatchUpdates int           // a batch is cut at this many updates, in [1, 64]; default 16
	// or when its first update has waited this long, in [1 ms, 10 s]; default 500 ms
	BatchDelay time.Duration
	Uploads    int // updates verified at once; more wait, in [1, 1024]; default 16
	// age at which the newest epoch key is replaced, in [1 min, 30 d]; default 24 h
	EpochLife time.Duration
	MaxUpdate int64 // largest envelope in bytes, in [1 KiB, 1 GiB]; default 1 GiB
	// the size, such as 8GiB, beyond which it declines a job; default: the machine's or container's
	Memory string
}

// Voter is a founding coordinator.
type Voter = cluster.Voter

// DefaultConfig is a coordinator for one site.
func DefaultConfig() Config {
	return Config{
		Heartbeat: 500 * time.Millisecond, BatchUpdates: 16, BatchDelay: 500 * time.Millisecond,
		Uploads: 16, EpochLife: 24 * time.Hour, MaxUpdate: 1 << 30,
	}
}

// Validate names the first field that is missing or outside its range.
func (c Config) Validate() error {
	return configFieldError(c.check())
}

// configFieldError names the field of a Config that an error is about.
func configFieldError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("coordinator config: %w", err)
}

func (c Config) check() error {
	if err := state.CheckName("coordinator", c.Name); err != nil {
		return setting.In("Name", err)
	}
	for _, f := range []struct {
		field          string
		value, low, up int64
		unit           string
	}{
		{"Heartbeat", int64(c.Heartbeat / time.Millisecond), 50, 10_000, "ms"},
		{"BatchUpdates", int64(c.BatchUpdates), 1, 64, "updates"},
		{"BatchDelay", int64(c.BatchDelay / time.Millisecond), 1, 10_000, "ms"},
		{"Uploads", int64(c.Uploads), 1, 1024, "uploads"},
		{"EpochLife", int64(c.EpochLife / time.Second), 60, 30 * 24 * 3600, "s"},
		{"MaxUpdate", c.MaxUpdate, 1 << 10, 1 << 30, "bytes"},
		{"Voters", int64(len(c.Voters)), 1, 7, "coordinators"},
	} {
		if f.value < f.low || f.value > f.up {
			return setting.Errorf(f.field, " is %d, want %d to %d %s", f.value, f.low, f.up, f.unit)
		}
	}
	for _, f := range []struct{ field, value string }{{"Cluster", c.Cluster}, {"Dir", c.Dir},
		{"Address", c.Address}} {
		if f.value == "" {
			return setting.Errorf(f.field, " is missing")
		}
	}
	if _, err := c.memoryBytes(); err != nil {
		return setting.Errorf("Memory", " is %.40q, %w", c.Memory, err)
	}
	if err := c.checkAddresses(); err != nil {
		return err
	}
	if c.Health != "" {
		host, err := hostOfAddress(c.Health)
		if ip := net.ParseIP(host); err != nil || host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			return setting.Errorf("Health", " is %s, want a loopback address such as 127.0.0.1:9101",
				c.Health)
		}
	}
	if err := c.Metrics.Check(); err != nil {
		return err
	}
	for _, v := range c.Voters {
		if v.Name == c.Name {
			return nil
		}
	}
	return fmt.Errorf("%s is not among Voters", c.Name)
}

// minMemory is the program and a small model, in bytes.
const minMemory = 96 << 20

// memoryBytes returns the coordinator's memory, 0 if the system does not say.
func (c Config) memoryBytes() (int64, error) {
	if c.Memory == "" {
		if all, known := memory.Available(); known {
			return all, nil
		}
		return 0, nil
	}
	size, err := memory.ParseSize(c.Memory)
	if err == nil && size < minMemory {
		err = fmt.Errorf("want at least %s", memory.FormatSize(minMemory))
	}
	return size, err
}

// checkAddresses refuses an address that nobody can dial. Log, tokens and contexts would keep it.
func (c Config) checkAddresses() error {
	host, err := hostOfAddress(c.Address)
	if err != nil {
		return setting.Errorf("Address", " is %s, want %w", c.Address, err)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return setting.Errorf("Address",
			" is %s, want a host that nodes and peers can dial, such as coordinator-1.example:7101 "+
				"(where to listen is another key)", c.Address)
	}
	if c.Listen == "" {
		return nil
	}
	if _, err := hostOfAddress(c.Listen); err != nil {
		return setting.Errorf("Listen", " is %s, want %w", c.Listen, err)
	}
	return nil
}

// hostOfAddress is the host of host:port.
func hostOfAddress(address string) (host string, err error) {
	host, port, err := net.SplitHostPort(address)
	if n, e := strconv.ParseUint(port, 10, 16); err != nil || e != nil || n == 0 {
		return "", errors.New("host:port, the port from 1 to 65535")
	}
	return host, nil
}

// Deps are what a coordinator works with. It owns none of them but the listener, which Run closes.
type Deps struct {
	Log *slog.Logger // never nil
	// nil: Run listens on the configuration's Address
	Listener net.Listener
	// connects by TCP; TLS is added on top. nil: net.Dialer
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// the wall clock; several goroutines call it
	Now func() time.Time
	// crypto/rand.Reader, except in tests
	Rand io.Reader
	// of the federation; nil only together with Credential
	Root *x509.Certificate
	// identity of role coordinator; nil: it, Root and Issuer are read from Dir
	Credential *seal.Credential
	Issuer     *seal.Issuer // certifies nodes
	// opens the data key in a directory; nil: seal.OpenKeys
	Keys func(dir string) (*seal.Box, error)
	// the zero value observes nothing
	Observe Observer
	// of the program, for people
	Version string

	// The three below are for experiments, and nil in a deployment. Several goroutines call them at
	// once.
	// Algorithm replaces what the job's specification says.
	Algorithm jobspec.Builder
	// Available reports whether a node is there in a round. The round then waits for all that are.
	Available func(job string, round uint64, node string) bool
	// Trusted makes the server's own update, from examples that Work lacks.
	Trusted func(ctx context.Context, w fedavg.Work) (*fedavg.Update, error)
}

// dataKey opens the data key of a coordinator's directory. It makes one if nothing is sealed yet.
func (d Deps) dataKey(dir string) (*seal.Box, error) {
	keys := filepath.Join(dir, "keys")
	if err := seal.KeyLost(keys, dir, identityFile, joiningFile, cluster.LogFile, "snapshots/*",
		"blobs/*",
		"keys/epoch*.key"); err != nil {
		return nil, fmt.Errorf("%w: this coordinator's identity, its log and its models are lost, "+
			"unless a copy of %s is put back; otherwise %s", err, keys, cluster.RejoinHint)
	}
	if d.Keys != nil {
		return d.Keys(keys)
	}
	return seal.OpenKeys(keys, d.Rand)
}

// Observer is told what happens, in the goroutine in which it happens, so the next step waits for
// it. Any field may be nil.
type Observer struct {
	// this coordinator leads, and has applied all that was committed before
	Leading     func(coordinator string, term uint64)
	RoundOpened func(coordinator string, e RoundEvent) // applied here
	// an update is verified and durable here, but not committed
	Spooled func(coordinator string, e RoundEvent, node string)
	// applied here, whichever coordinator proposed it
	BatchApplied func(coordinator string, e RoundEvent, b BatchEvent)
	// this coordinator leads, and the round's updates gave no model
	StepFailed func(coordinator string, e RoundEvent, err error)
	// applied here; abandoned rounds are not reported
	RoundClosed func(coordinator string, e RoundEvent)
	// applied here; the first version is 1
	Released func(coordinator string, model string, version uint64)
	// this coordinator leads, and has fixed a masked round's sharers. shares has the sealed shares of
	// each group. Neither they nor the roster may be changed.
	Shared func(coordinator string, e RoundEvent, roster *secagg.Roster, shares []secagg.Messages)
	// a node's answer in the step unmask is opened and verified here. It is secret.
	Answered func(coordinator string, e RoundEvent, node string, answer []byte)
}

// RoundEvent names an attempt at a round.
type RoundEvent struct {
	Job     string // its name
	Round   uint64 // of the job; 0 is the statistics round
	Attempt uint32 // at the round, from 1
	Kind    string // statistics, train, evaluate
}

// BatchEvent describes a committed batch.
type BatchEvent struct {
	Index, Term uint64   // of the raft entry
	Coordinator string   // that added it up and proposed it
	Nodes       []string // whose updates it counts, in order of names; not to be changed
}
