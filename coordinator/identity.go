package coordinator

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/state"
	"choir.example/internal/config/setting"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// CertificateLife is how long a coordinator's identity certificate and issuing certificate are
// valid.
const CertificateLife = 5 * 365 * 24 * time.Hour

// ErrNoIdentity is returned for a directory that neither Found nor Join has prepared.
var ErrNoIdentity = errors.New("no coordinator's identity")

const (
	identityFile = "identity" // who this coordinator is, once it is certified
	joiningFile  = "joining"  // the keys of a coordinator that waits for approval
	removedFile  = "removed"  // takes the place of the identity after a removal
	joinRetry    = 2 * time.Second
)

// identity is what makes a directory a coordinator's. It is one file of mode 0600, sealed under the
// directory's data key.
type identity struct {
	Cluster    string
	Name       string
	Address    string
	Root       []byte // certificate, DER
	Key        []byte // seed of the identity's key
	Chain      [][]byte
	IssuerKey  []byte // seed
	IssuerCert []byte
	Voters     []cluster.Voter // when it was founded or joined
	// this coordinator started raft's log; one that joined gets it from the others
	Founder bool

	// version of the voter list that brought the certificates, if they were replaced
	Since    uint64   `json:",omitempty"`
	Officers [][]byte `json:",omitempty"` // SHA-256 of the officers' keys that a founder pins
}

// Furnished reports whether Found or Join has made the directory a coordinator's.
func Furnished(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, identityFile))
	return err == nil || wasRemoved(dir)
}

func wasRemoved(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, removedFile))
	return err == nil
}

// destroyKeys overwrites the signing, issuing and epoch keys of a removed coordinator. Nodes that
// are off still trust them. It marks the directory first, so that the next start completes the work
// after a crash.
func destroyKeys(dir string) error {
	marked := seal.WriteFile(filepath.Join(dir, removedFile), []byte(ErrRemoved.Error()+"\n"))
	epochs, err := fs.Glob(os.DirFS(dir), "keys/epoch*.key")
	for _, name := range append(epochs, identityFile, joiningFile) {
		err = errors.Join(err, disk.Shred(filepath.Join(dir, name)))
	}
	return errors.Join(marked, err)
}

func noIdentityError(dir string) error {
	return fmt.Errorf("%s: %w; found a federation with --bootstrap, or join one with --join TOKEN",
		dir, ErrNoIdentity)
}

// Found makes cfg.Dir the directory of a federation's first coordinator: keys, certificates, and
// itself as the only founding voter. cfg needs Name, Cluster, Dir and Address; deps needs Now and
// Rand. It refuses a directory that already belongs to a coordinator.
func Found(cfg Config, deps Deps, root *seal.Root) error {
	if err := cfg.checkSelf(); err != nil {
		return err
	}
	if cluster := root.Certificate().Subject.CommonName; cluster != cfg.Cluster {
		return fmt.Errorf("found federation %s: the root key is of federation %s", cfg.Cluster, cluster)
	}
	box, unlock, err := openUnusedDir(cfg, deps)
	if err != nil {
		return fmt.Errorf("found federation %s: %w", cfg.Cluster, err)
	}
	defer unlock()
	k, err := newJoinKeys(deps)
	if err != nil {
		return err
	}
	now := deps.Now()
	id := identity{Cluster: cfg.Cluster, Name: cfg.Name, Address: cfg.Address,
		Root: root.Certificate().Raw, Key: k.Key, IssuerKey: k.Issuer, Founder: true,
		Officers: cfg.Officers}
	if id.Chain, err = root.Certify(seal.RoleCoordinator, cfg.Name, k.public(), now,
		CertificateLife); err != nil {
		return err
	}
	if id.IssuerCert, err = root.CertifyIssuer(cfg.Name, k.issuer(), now,
		CertificateLife); err != nil {
		return err
	}
	id.Voters = []cluster.Voter{{Name: cfg.Name, Address: cfg.Address, Chain: id.Chain}}
	return id.save(cfg.Dir, box)
}

func dialDirect(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// openUnusedDir opens and locks a directory that must not belong to a coordinator yet. It leaves an
// empty raft log there, so that a log that is missing later was lost.
func openUnusedDir(cfg Config, deps Deps) (box *seal.Box, unlock func(), err error) {
	if err := osfile.MkdirAll(cfg.Dir); err != nil {
		return nil, nil, err
	}
	release, err := disk.Lock(cfg.Dir)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			release()
		}
	}()
	if Furnished(cfg.Dir) {
		return nil, nil, fmt.Errorf("%s is a coordinator's directory already; "+
			"start it without --bootstrap and --join, or take an empty directory", cfg.Dir)
	}
	if box, err = deps.dataKey(cfg.Dir); err != nil {
		return nil, nil, err
	}
	return box, release, cluster.CreateEmptyLog(filepath.Join(cfg.Dir, cluster.LogFile), box)
}

func (id *identity) save(dir string, box *seal.Box) error {
	return writeSealed(filepath.Join(dir, identityFile), identityFile, box, id)
}

func writeSealed(path, place string, box *seal.Box, v any) error {
	return sealedfile.File{Path: path, Box: box, Label: place}.WriteJSON(v)
}

func readSealed(path, place string, box *seal.Box, v any) (ok bool, err error) {
	sealed, err := seal.ReadPrivate(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	plain, err := box.Open([]byte(place), sealed)
	if err == nil {
		err = json.Unmarshal(plain, v)
	}
	if err != nil {
		return false, fmt.Errorf("read %s: it is damaged or sealed under another data key; %s: %w", path,
			cluster.DamageHint, err)
	}
	return true, nil
}

// check returns an error unless keys and certificates belong together and are valid now.
func (id *identity) check(now time.Time) (*x509.Certificate, error) {
	root, err := x509.ParseCertificate(id.Root)
	if err != nil {
		return nil, fmt.Errorf("root certificate: %w", err)
	}
	if len(id.Key) != ed25519.SeedSize || len(id.IssuerKey) != ed25519.SeedSize {
		return nil, errors.New("a key is missing")
	}
	who, err := seal.VerifyChain(id.Chain, root, now)
	if err != nil {
		return nil, fmt.Errorf("certificate of %s: %w (this machine's clock says %s)", id.Name, err,
			now.UTC().Format(time.DateTime))
	}
	keys := joinKeys{id.Key, id.IssuerKey}
	if who.Role != seal.RoleCoordinator || who.Name != id.Name || who.Cluster != id.Cluster ||
		!who.Key.Equal(keys.public()) {
		return nil, fmt.Errorf("certificate is of %s %s of federation %s, want coordinator %s of %s, "+
			"with its own key",
			who.Role, who.Name, who.Cluster, id.Name, id.Cluster)
	}
	issuer := &seal.Issuer{Certificate: id.IssuerCert, Key: ed25519.NewKeyFromSeed(id.IssuerKey)}
	probe, err := issuer.CertifyNode("probe", keys.public(), now, time.Minute)
	if err == nil {
		_, err = seal.VerifyChain(probe, root, now)
	}
	if err != nil {
		return nil, fmt.Errorf("issuing certificate: %w", err)
	}
	return root, nil
}

// openIdentity fills in configuration and dependencies from the directory if the caller gives no
// identity.
func openIdentity(cfg *Config, deps *Deps, box *seal.Box) (*identity, error) {
	if wasRemoved(cfg.Dir) {
		return nil, errors.Join(ErrRemoved, destroyKeys(cfg.Dir))
	}
	id := &identity{}
	ok, err := readSealed(filepath.Join(cfg.Dir, identityFile), identityFile, box, id)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, noIdentityError(cfg.Dir)
	}
	switch {
	case cfg.Name != id.Name:
		return nil, fmt.Errorf("%s belongs to coordinator %s, the configuration says %s; "+
			"set the name or the directory right", cfg.Dir, id.Name, cfg.Name)
	case cfg.Cluster != "" && cfg.Cluster != id.Cluster:
		return nil, fmt.Errorf("%s belongs to federation %s, the configuration says %s; "+
			"set the cluster or the directory right", cfg.Dir, id.Cluster, cfg.Cluster)
	case cfg.Address != id.Address && !cfg.MayMove:
		return nil, addressMismatchError(*cfg, id.Address)
	}
	root, err := id.check(deps.Now())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(cfg.Dir, identityFile), err)
	}
	path := filepath.Join(cfg.Dir, cluster.LogFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("raft log %s is missing, and with it the votes that this replica "+
			"gave: it must not vote again: %s", path, cluster.RejoinHint)
	}
	cfg.Cluster, cfg.Voters, cfg.Officers = id.Cluster, id.Voters, id.Officers
	deps.Root = root
	deps.Credential = &seal.Credential{Chain: id.Chain, Key: ed25519.NewKeyFromSeed(id.Key)}
	deps.Issuer = &seal.Issuer{Certificate: id.IssuerCert, Key: ed25519.NewKeyFromSeed(id.IssuerKey)}
	return id, nil
}

// checkSelf refuses a configuration with which a coordinator can neither found nor join.
func (c Config) checkSelf() error {
	if err := state.CheckName("coordinator", c.Name); err != nil {
		return configFieldError(setting.In("Name", err))
	}
	i := slices.IndexFunc([]string{c.Dir, c.Address}, func(s string) bool { return s == "" })
	if i >= 0 {
		return configFieldError(setting.Errorf([]string{"Dir", "Address"}[i], " is missing"))
	}
	return configFieldError(c.checkAddresses())
}
