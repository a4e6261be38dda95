package coordinator

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/internal/config/setting"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/sealedfile"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

// CertificateLife is how long a coordinator's identity certificate and issuing certificate are
// valid.
const CertificateLife = 5 * 365 * 24 * time.Hour

// ErrNoIdentity is returned for a directory that neither Found nor Join has prepared.
var ErrNoIdentity = errors.New("the directory has no coordinator identity")

const (
	identityFile = "identity" // this coordinator's keys and certificates
	joiningFile  = "joining"  // the keys of a coordinator that is waiting for approval
	// removedFile marks the directory of a coordinator that was removed from the cluster. It
	// replaces the identity file.
	removedFile = "removed"
)

// identity holds a coordinator's name, keys and certificates. It is stored in one file with mode
// 0600, encrypted with the directory's data key.
type identity struct {
	Cluster    string
	Name       string
	Address    string
	Root       []byte // DER-encoded root certificate
	Key        []byte // Ed25519 seed of the identity key
	Chain      [][]byte
	IssuerKey  []byte // IssuerKey is the Ed25519 seed of the key that signs node certificates.
	IssuerCert []byte
	// Voters lists the coordinators that were in the cluster when this coordinator created or
	// joined it.
	Voters []cluster.Voter
	// Founder is true if this coordinator created the federation, and false if it joined an
	// existing one.
	Founder bool

	// Since is the roster version at which these certificates replaced the previous ones. It is 0
	// for the coordinator's original certificates.
	Since    uint64   `json:",omitempty"`
	Officers [][]byte `json:",omitempty"` // SHA-256 digests of the initial officers' keys
}

// Furnished reports whether dir has been initialised as a coordinator's directory by Found or Join.
func Furnished(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, identityFile))
	return err == nil || wasRemoved(dir)
}

func wasRemoved(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, removedFile))
	return err == nil
}

// destroyKeys overwrites the signing, issuing and epoch keys of a coordinator that was removed from
// the cluster. The keys must not leak, because nodes that have been offline since the removal still
// trust them. A marker file is written first, so that after a crash the next start destroys any
// remaining keys.
func destroyKeys(dir string) error {
	marked := seal.WriteFile(filepath.Join(dir, removedFile), []byte(ErrRemoved.Error()+"\n"))
	epochs, err := fs.Glob(os.DirFS(dir), "keys/epoch*.key")
	for _, name := range append(epochs, identityFile, joiningFile) {
		err = errors.Join(err, disk.Shred(filepath.Join(dir, name)))
	}
	return errors.Join(marked, err)
}

func noIdentityError(dir string) error {
	return fmt.Errorf("%s: %w; create a federation with --bootstrap, or join one with --join TOKEN",
		dir, ErrNoIdentity)
}

// Found creates a new federation by initialising cfg.Dir for its first coordinator. It generates
// keys and certificates, and records this coordinator as the only initial voter. cfg must set Name,
// Cluster, Dir and Address; deps must set Now and Rand. Found returns an error if the directory
// already belongs to a coordinator.
func Found(cfg Config, deps Deps, root *seal.Root) error {
	if err := cfg.checkSelf(); err != nil {
		return err
	}
	if cluster := root.Certificate().Subject.CommonName; cluster != cfg.Cluster {
		return fmt.Errorf("create federation %s: the root key belongs to federation %s",
			cfg.Cluster, cluster)
	}
	box, unlock, err := openUnusedDir(cfg, deps)
	if err != nil {
		return fmt.Errorf("create federation %s: %w", cfg.Cluster, err)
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

// openUnusedDir opens and locks the directory for a new coordinator. It fails if the directory
// already belongs to a coordinator. It also creates an empty Raft log, so that a missing log file
// at a later start always indicates data loss.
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
		return nil, nil, fmt.Errorf("%s already belongs to a coordinator; start it without --bootstrap "+
			"and --join, or use an empty directory", cfg.Dir)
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
		return false, fmt.Errorf("read %s: the file is damaged or was encrypted with a different data "+
			"key; %s: %w", path,
			cluster.DamageHint, err)
	}
	return true, nil
}

// check verifies that the keys match the certificates and that the certificates are valid at the
// given time. It returns the root certificate.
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
		return nil, fmt.Errorf("certificate of %s: %w (the time on this machine is %s)", id.Name, err,
			now.UTC().Format(time.DateTime))
	}
	keys := joinKeys{id.Key, id.IssuerKey}
	if who.Role != seal.RoleCoordinator || who.Name != id.Name || who.Cluster != id.Cluster ||
		!who.Key.Equal(keys.public()) {
		return nil, fmt.Errorf("the certificate belongs to %s %s of federation %s; expected "+
			"coordinator %s of %s, with a matching key",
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

// openIdentity reads the identity from the directory and fills in the corresponding fields of cfg
// and deps. It is used when the caller supplies no credential.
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
		return nil, fmt.Errorf("%s belongs to coordinator %s, but the configuration specifies %s; "+
			"correct the name or the directory", cfg.Dir, id.Name, cfg.Name)
	case cfg.Cluster != "" && cfg.Cluster != id.Cluster:
		return nil, fmt.Errorf("%s belongs to federation %s, but the configuration specifies %s; "+
			"correct the cluster setting or the directory", cfg.Dir, id.Cluster, cfg.Cluster)
	case cfg.Address != id.Address && !cfg.MayMove:
		return nil, addressMismatchError(*cfg, id.Address)
	}
	root, err := id.check(deps.Now())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(cfg.Dir, identityFile), err)
	}
	path := filepath.Join(cfg.Dir, cluster.LogFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("the Raft log %s is missing; this coordinator cannot safely vote "+
			"without the record of its earlier votes: %s", path, cluster.RejoinHint)
	}
	cfg.Cluster, cfg.Voters, cfg.Officers = id.Cluster, id.Voters, id.Officers
	deps.Root = root
	deps.Credential = &seal.Credential{Chain: id.Chain, Key: ed25519.NewKeyFromSeed(id.Key)}
	deps.Issuer = &seal.Issuer{Certificate: id.IssuerCert, Key: ed25519.NewKeyFromSeed(id.IssuerKey)}
	return id, nil
}

// checkSelf validates the settings that Found and Join require: Name, Dir and the addresses.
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
