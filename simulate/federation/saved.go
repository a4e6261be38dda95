package federation

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// savedFederation is the content of the file from which a resumable federation is restarted. The
// file is stored next to the coordinators' and nodes' directories. It is written once all nodes
// have enrolled; a federation that is interrupted earlier is created again from scratch.
type savedFederation struct {
	Of    string // identifies the experiment and seed; see FederationConfig.Lasting
	Root  []byte // root certificate
	Chain [][]byte
	// private key (Ed25519 seed) of the operator, whose certificates are in Chain
	Key        []byte
	Identities []*coordinatorIdentity `json:"Seats"`
	Nodes      []string

	path string // path of the file
}

// File names used by a resumable federation. They cannot collide with the name of a coordinator or
// node.
const (
	savedFile     = ".federation"
	bootstrapFile = ".founding" // exists while the federation is being created
)

// ErrFederation indicates that a run cannot be resumed with its saved coordinators and nodes. If
// the user removes the federation's directory, the run starts from scratch. This does not change
// the run's result.
var ErrFederation = errors.New("the run cannot be resumed with its saved coordinators and nodes")

// Exists reports whether dir contains a resumable federation; see FederationConfig.Lasting.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, savedFile))
	return err == nil
}

// load reads the saved federation. If there is none, it removes any files left by an interrupted
// creation and returns nil.
func (f *Federation) load() (*savedFederation, error) {
	c, err := readSaved(filepath.Join(f.cfg.Dir, savedFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, f.markBootstrapping()
	case err != nil:
		return nil, err
	}
	return c, c.check(&f.cfg, f.nodeNames(), f.cfg.Now())
}

// markBootstrapping records that a federation is being created. The directory must be empty, or
// contain only the files of an interrupted creation, which are removed.
func (f *Federation) markBootstrapping() error {
	entries, err := os.ReadDir(f.cfg.Dir)
	if err != nil {
		return fmt.Errorf("start federation: %w", err)
	}
	named := func(name string) func(fs.DirEntry) bool { return func(e fs.DirEntry) bool { return e.Name() == name } }
	if len(entries) > 0 && !slices.ContainsFunc(entries, named(bootstrapFile)) {
		return fmt.Errorf("start federation: %s is not empty and contains no federation; use a new or "+
			"empty directory", f.cfg.Dir)
	}
	for _, e := range slices.DeleteFunc(entries, named(bootstrapFile)) {
		if err := os.RemoveAll(filepath.Join(f.cfg.Dir, e.Name())); err != nil {
			return fmt.Errorf("start federation: %w", err)
		}
	}
	return seal.WriteFile(filepath.Join(f.cfg.Dir, bootstrapFile), nil)
}

// save writes the file from which the federation can be restarted.
func (f *Federation) save() error {
	c := savedFederation{Of: f.cfg.Lasting, Root: f.root.Raw, Chain: f.operator.Chain,
		Key: f.operator.Key.Seed(), Identities: f.identities, Nodes: f.names}
	body, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("save federation: %w", err)
	}
	sum := sha256.Sum256(body)
	if err := seal.WriteFile(filepath.Join(f.cfg.Dir, savedFile),
		append(hex.AppendEncode(nil, sum[:]), body...)); err != nil {
		return fmt.Errorf("save federation: %w", err)
	}
	return os.Remove(filepath.Join(f.cfg.Dir, bootstrapFile))
}

// readSaved reads the file that save wrote, and verifies its checksum.
func readSaved(path string) (*savedFederation, error) {
	b, err := seal.ReadPrivate(path)
	if err != nil {
		return nil, fmt.Errorf("read federation: %w", err)
	}
	const digits = 2 * sha256.Size
	c := &savedFederation{path: path}
	if len(b) > digits {
		if sum := sha256.Sum256(b[digits:]); bytes.Equal(hex.AppendEncode(nil, sum[:]), b[:digits]) &&
			json.Unmarshal(b[digits:], c) == nil {
			return c, nil
		}
	}
	return nil, fmt.Errorf("%s is damaged or was written by another version of choir: %w", path,
		ErrFederation)
}

// check rejects a saved federation that belongs to another run or whose certificates have expired.
func (c *savedFederation) check(cfg *FederationConfig, nodes []string, now time.Time) error {
	switch {
	case c.Of != cfg.Lasting:
		return fmt.Errorf("%s belongs to another experiment or seed: %w", c.path, ErrFederation)
	case len(c.Identities) != cfg.Coordinators:
		return fmt.Errorf("%s has %d coordinators; expected %d: %w", c.path, len(c.Identities),
			cfg.Coordinators, ErrFederation)
	case !slices.Equal(c.Nodes, nodes):
		return fmt.Errorf("%s has a different set of nodes: %w", c.path, ErrFederation)
	}
	root, err := x509.ParseCertificate(c.Root)
	if err == nil {
		_, err = seal.VerifyChain(c.Chain, root, now)
	}
	if err != nil {
		return fmt.Errorf("%s: operator certificate: %w (current time: %s): %w", c.path, err,
			now.UTC().Format(time.DateTime), ErrFederation)
	}
	return nil
}

// restart starts a saved federation.
func (f *Federation) restart(c *savedFederation) (err error) {
	if f.root, err = x509.ParseCertificate(c.Root); err != nil {
		return err
	}
	f.operator = &seal.Credential{Chain: c.Chain, Key: ed25519.NewKeyFromSeed(c.Key)}
	f.identities = c.Identities
	// Check that each coordinator's Raft log exists. Without this check, a coordinator whose log is
	// missing would silently start with an empty one.
	for _, s := range f.identities {
		log := filepath.Join(f.cfg.Dir, s.Name, "raft.db")
		if err == nil {
			_, err = os.Stat(log)
		}
	}
	if err == nil {
		err = f.startCoordinators()
	}
	// Wait until the coordinators respond before starting the nodes, because a node may need to
	// renew its certificate when it starts.
	if err == nil {
		err = f.Retry(f.ctx, func(ctx context.Context) error {
			_, err := f.Operator().GetStatus(ctx, &choirv1.StatusRequest{})
			return err
		})
	}
	if err == nil {
		err = f.startNodes(func(_ int, e *runningNode) error { return e.open() })
	}
	if err != nil && f.ctx.Err() == nil {
		err = fmt.Errorf("restart federation: %w: %w", err, ErrFederation)
	}
	return err
}
