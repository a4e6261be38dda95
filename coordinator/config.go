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
	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/memory"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/internal/telemetry/scrape"
	"choir.example/privacy/seal"
)

// Config holds the settings of one coordinator. The zero value is not usable; start from
// DefaultConfig.
type Config struct {
	Name    string // name of this coordinator; also its Raft server ID
	Cluster string // name of the federation
	// Dir is the directory for the keys, the Raft log, the blobs and uploads in progress. It is
	// created with mode 0700.
	Dir     string
	Address string // host:port that nodes and peers connect to; default: the listener's address
	Listen  string // host:port to listen on; default: Address
	Health  string // loopback host:port for /healthz, /readyz and /metrics; empty disables them

	// MayMove allows the coordinator to start with an Address other than the one it was registered
	// with. This works only in a federation with a single coordinator.
	MayMove bool

	// Metrics configures a /metrics endpoint for a collector on another machine. The zero value
	// disables the endpoint.
	Metrics scrape.Config

	// Voters lists the federation's initial coordinators, including this one. All of them must be
	// given the same list. If Deps.Credential is nil, the list is read from Dir instead.
	Voters []cluster.Voter

	// Officers lists the SHA-256 digests of the initial privacy officers' public keys, in order.
	// They are stored in the first record of a new federation.
	Officers [][]byte
	// OfficerRequired makes every job in the federation require an officer's approval. Setting it
	// to false later does not remove the requirement.
	OfficerRequired bool

	Heartbeat    time.Duration // Raft heartbeat and election timeout, in [50 ms, 10 s]; default 500 ms
	BatchUpdates int           // maximum number of updates in a batch, in [1, 64]; default 16
	// BatchDelay is the maximum time that the first update of a batch waits for more updates,
	// in [1 ms, 10 s]; default 500 ms.
	BatchDelay time.Duration
	Uploads    int // maximum number of updates verified concurrently, in [1, 1024]; default 16
	// EpochLife is the age at which the current epoch key is replaced, in [1 min, 30 d];
	// default 24 h.
	EpochLife time.Duration
	MaxUpdate int64 // maximum size of an encrypted update in bytes, in [1 KiB, 1 GiB]; default 1 GiB
	// Memory is the amount of memory that the coordinator may use, such as 8GiB. The coordinator
	// rejects jobs that would need more. The default is the memory of the machine or container.
	Memory string
}

// Voter describes one of a federation's initial coordinators.
// See [choir.example/coordinator/internal/cluster.Voter].
type Voter = cluster.Voter

// DefaultConfig returns the default settings, which suit coordinators that run at one site.
func DefaultConfig() Config {
	return Config{
		Heartbeat: 500 * time.Millisecond, BatchUpdates: 16, BatchDelay: 500 * time.Millisecond,
		Uploads: 16, EpochLife: 24 * time.Hour, MaxUpdate: 1 << 30,
	}
}

// Validate returns an error that names the first field that is missing or out of range.
func (c Config) Validate() error {
	return configFieldError(c.check())
}

// configFieldError adds the prefix "coordinator config" to an error about a Config field. It
// returns nil if err is nil.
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
			return setting.Errorf(f.field, " is %d; expected %d to %d %s", f.value, f.low, f.up, f.unit)
		}
	}
	for _, f := range []struct{ field, value string }{{"Cluster", c.Cluster}, {"Dir", c.Dir},
		{"Address", c.Address}} {
		if f.value == "" {
			return setting.Errorf(f.field, " is missing")
		}
	}
	if _, err := c.memoryBytes(); err != nil {
		return setting.Errorf("Memory", " is %.40q; %w", c.Memory, err)
	}
	if err := c.checkAddresses(); err != nil {
		return err
	}
	if c.Health != "" {
		host, err := hostOfAddress(c.Health)
		if ip := net.ParseIP(host); err != nil || host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			return setting.Errorf("Health", " is %s; expected a loopback address such as 127.0.0.1:9101",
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
	return fmt.Errorf("%s is not listed in Voters", c.Name)
}

// minMemory is the number of bytes needed for the program itself and a small model.
const minMemory = 96 << 20

// memoryBytes returns the coordinator's memory limit. It returns 0 if no limit is configured and
// the system does not report its memory.
func (c Config) memoryBytes() (int64, error) {
	if c.Memory == "" {
		if all, known := memory.Available(); known {
			return all, nil
		}
		return 0, nil
	}
	size, err := memory.ParseSize(c.Memory)
	if err == nil && size < minMemory {
		err = fmt.Errorf("expected at least %s", memory.FormatSize(minMemory))
	}
	return size, err
}

// checkAddresses validates Address and Listen. Address must be one that other machines can connect
// to, because it is copied into the Raft log, join tokens and CLI contexts.
func (c Config) checkAddresses() error {
	host, err := hostOfAddress(c.Address)
	if err != nil {
		return setting.Errorf("Address", " is %s; expected %w", c.Address, err)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return setting.Errorf("Address",
			" is %s; expected a host that nodes and peers can connect to, such as "+
				"coordinator-1.example:7101 (use the listen setting for the address to listen on)", c.Address)
	}
	if c.Listen == "" {
		return nil
	}
	if _, err := hostOfAddress(c.Listen); err != nil {
		return setting.Errorf("Listen", " is %s; expected %w", c.Listen, err)
	}
	return nil
}

// hostOfAddress validates a host:port address and returns the host.
func hostOfAddress(address string) (host string, err error) {
	host, port, err := net.SplitHostPort(address)
	if n, e := strconv.ParseUint(port, 10, 16); err != nil || e != nil || n == 0 {
		return "", errors.New("host:port with a port from 1 to 65535")
	}
	return host, nil
}

// Deps holds a coordinator's dependencies. The caller keeps ownership of all of them except
// Listener, which Run and Join close.
type Deps struct {
	Log *slog.Logger // must not be nil
	// Listener accepts connections. If it is nil, Run and Join listen on the configured address.
	Listener net.Listener
	// Dial opens a TCP connection, to which the coordinator adds TLS. If it is nil, a net.Dialer is
	// used.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Now returns the wall-clock time. It must be safe for concurrent use.
	Now func() time.Time
	// Rand must be crypto/rand.Reader, except in tests.
	Rand io.Reader
	// Root is the federation's root certificate. It may be nil only if Credential is nil.
	Root *x509.Certificate
	// Credential is this coordinator's certificate chain and private key. If it is nil, Credential,
	// Root and Issuer are read from Config.Dir.
	Credential *seal.Credential
	Issuer     *seal.Issuer // issues node certificates
	// Keys loads the key that encrypts the coordinator's files (the data key) from a directory. If
	// Keys is nil, seal.OpenKeys is used.
	Keys func(dir string) (*seal.Box, error)
	// Observe holds optional event callbacks.
	Observe Observer
	// Version is the program version that is shown to users.
	Version string

	// Algorithm, Available and Trusted are hooks for experiments, and are nil in a deployment. They
	// must be safe for concurrent use.
	//
	// Algorithm overrides the algorithm in the job specification.
	Algorithm jobspec.Builder
	// Available simulates node availability in experiments. It reports whether a node can
	// participate in a round. If Available is set, each round waits for all available nodes.
	Available func(job string, round uint64, node string) bool
	// Trusted is a function that computes a reference update on the coordinator. Strategies such as
	// FLTrust compare the nodes' updates with this reference. The function must supply its own
	// training examples, because w contains none.
	Trusted func(ctx context.Context, w fedavg.Work) (*fedavg.Update, error)
}

// dataKey loads the key that encrypts the files in a coordinator's directory. If the key is
// missing, dataKey creates one, unless the directory already contains encrypted files.
func (d Deps) dataKey(dir string) (*seal.Box, error) {
	keys := filepath.Join(dir, "keys")
	if err := seal.KeyLost(keys, dir, identityFile, joiningFile, cluster.LogFile, "snapshots/*",
		"blobs/*",
		"keys/epoch*.key"); err != nil {
		return nil, fmt.Errorf("%w: this coordinator's identity, log and models cannot be decrypted; "+
			"restore a copy of %s, or, if you have no copy, %s", err, keys, cluster.RejoinHint)
	}
	if d.Keys != nil {
		return d.Keys(keys)
	}
	return seal.OpenKeys(keys, d.Rand)
}

// Observer holds callbacks for a coordinator's events. Callbacks run synchronously, so the
// coordinator's next step waits until they return. Any field may be nil. After a start, they also
// report the releases and recent rounds that the coordinator has loaded.
type Observer struct {
	// Leading is called when this coordinator has become the leader and has applied all previously
	// committed entries.
	Leading func(coordinator string, term uint64)
	// RoundOpened is called when this coordinator applies the Raft log entry that opens a round.
	RoundOpened func(coordinator string, e RoundEvent)
	// Spooled is called when this coordinator has received and verified an update. At that point
	// the update is in a temporary file and has not been committed yet.
	Spooled func(coordinator string, e RoundEvent, node string)
	// BatchApplied is called when this coordinator applies the Raft log entry that commits a batch
	// of updates. The batch may come from any coordinator.
	BatchApplied func(coordinator string, e RoundEvent, b BatchEvent)
	// StepFailed is called on the leader when a round's updates do not produce a usable model.
	StepFailed func(coordinator string, e RoundEvent, err error)
	// RoundClosed is called when this coordinator applies the Raft log entry that closes a round.
	// It is not called for abandoned rounds.
	RoundClosed func(coordinator string, e RoundEvent)
	// Released is called when this coordinator applies the Raft log entry that publishes a release.
	// Versions start at 1.
	Released func(coordinator string, model string, version uint64)
	// Shared is called on the leader once it has determined which nodes of a masked round have
	// distributed their secret shares. The shares argument holds each group's encrypted shares. The
	// callback must not modify its shares or roster argument.
	Shared func(coordinator string, e RoundEvent, roster *secagg.Roster, shares []secagg.Messages)
	// Answered is called in a masked round when this coordinator has decrypted and verified a
	// node's response to the unmasking request. The response must be kept secret.
	Answered func(coordinator string, e RoundEvent, node string, answer []byte)
}

// RoundEvent identifies one attempt at a round.
type RoundEvent struct {
	Job string // job name
	// Round is the round number. Round 0 collects column statistics before training starts.
	Round   uint64
	Attempt uint32 // attempt number, starting at 1
	Kind    string // "statistics", "train" or "evaluate"
}

// BatchEvent describes a committed batch.
type BatchEvent struct {
	Index, Term uint64   // index and term of the Raft entry
	Coordinator string   // the coordinator that summed and proposed the batch
	Nodes       []string // sorted names of the nodes in the batch; must not be modified
}
