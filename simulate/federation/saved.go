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

// savedFederation is the file from which a lasting federation is restarted. It lies beside the
// directories of coordinators and nodes, and is written once all nodes are enrolled. Before that
// there is nothing to restart.
type savedFederation struct {
	Of         string // FederationConfig.Lasting
	Root       []byte // certificate
	Chain      [][]byte
	Key        []byte                 // seed; with Chain the operator's
	Identities []*coordinatorIdentity `json:"Seats"`
	Nodes      []string

	path string // of this file
}

// The files of a lasting federation. No coordinator or node has such a name.
const (
	savedFile     = ".federation"
	bootstrapFile = ".founding" // exists while the federation is being created
)

// ErrFederation means that a run cannot be resumed with these coordinators and nodes. Without their
// directory it starts again, with the same result.
var ErrFederation = errors.New("the run cannot be resumed with these coordinators and nodes")

// Exists reports whether a directory has a lasting federation.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, savedFile))
	return err == nil
}

// load reads the federation in the directory. It returns nil if there is none, and clears what an
// interrupted creation left.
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

// markBootstrapping notes that a federation is being created. The directory must be empty, or hold
// only the rest of an interrupted creation.
func (f *Federation) markBootstrapping() error {
	entries, err := os.ReadDir(f.cfg.Dir)
	if err != nil {
		return fmt.Errorf("start federation: %w", err)
	}
	named := func(name string) func(fs.DirEntry) bool { return func(e fs.DirEntry) bool { return e.Name() == name } }
	if len(entries) > 0 && !slices.ContainsFunc(entries, named(bootstrapFile)) {
		return fmt.Errorf("start federation: %s is not empty and has no federation; want a new or empty directory", f.cfg.Dir)
	}
	for _, e := range slices.DeleteFunc(entries, named(bootstrapFile)) {
		if err := os.RemoveAll(filepath.Join(f.cfg.Dir, e.Name())); err != nil {
			return fmt.Errorf("start federation: %w", err)
		}
	}
	return seal.WriteFile(filepath.Join(f.cfg.Dir, bootstrapFile), nil)
}

// save writes the file that readSaved reads.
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

// readSaved reads what save wrote.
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
	return nil, fmt.Errorf("%s is damaged, or from another version of choir: %w", path,
		ErrFederation)
}

// check refuses a federation of another run, or one whose certificates have expired.
func (c *savedFederation) check(cfg *FederationConfig, nodes []string, now time.Time) error {
	switch {
	case c.Of != cfg.Lasting:
		return fmt.Errorf("%s belongs to another experiment or seed: %w", c.path, ErrFederation)
	case len(c.Identities) != cfg.Coordinators:
		return fmt.Errorf("%s has %d coordinators, want %d: %w", c.path, len(c.Identities),
			cfg.Coordinators, ErrFederation)
	case !slices.Equal(c.Nodes, nodes):
		return fmt.Errorf("%s has other nodes: %w", c.path, ErrFederation)
	}
	root, err := x509.ParseCertificate(c.Root)
	if err == nil {
		_, err = seal.VerifyChain(c.Chain, root, now)
	}
	if err != nil {
		return fmt.Errorf("%s: certificate of its operator: %w (the clock says %s): %w", c.path, err,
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
	for _, s := range f.identities { // without its log, a coordinator would start with an empty one
		log := filepath.Join(f.cfg.Dir, s.Name, "raft.db")
		if err == nil {
			_, err = os.Stat(log)
		}
	}
	if err == nil {
		err = f.startCoordinators()
	}
	if err == nil { // nodes with expired certificates ask for new ones at once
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
