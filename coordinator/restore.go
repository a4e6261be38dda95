package coordinator

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/state"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Restoration tells what a restore did.
type Restoration struct {
	Cluster string
	Number  uint64   // of the restore
	Records uint64   // in the backup's audit log
	Lost    []string // names of the coordinators that count no more
	// the new coordinator has the address of a lost one, where running nodes look for it
	Known bool
}

// restoredTerm is raft's term when a restored log begins.
const restoredTerm = 1

// Restore makes cfg.Dir the directory of a new coordinator that goes on alone from a backup, by the
// authority of the root. The coordinators in the backup no longer count, and none of them may run.
// number is the number of the restore; 0 means one more than the last that the backup knows. cfg
// needs Name, Dir and Address; deps needs Log, Now and Rand.
//
// Nobody can tell what running nodes have seen since the backup. So all numbers that nodes remember
// continue above that; audit.Restored says how.
func Restore(
	cfg Config, deps Deps, root *seal.Root, backup io.Reader, number uint64,
) (*Restoration, error) {
	out, err := restore(cfg, deps, root, backup, number)
	if err != nil {
		return nil, fmt.Errorf("restore federation: %w", err)
	}
	return out, nil
}

func restore(
	cfg Config, deps Deps, root *seal.Root, backup io.Reader, number uint64,
) (*Restoration, error) {
	if err := cfg.checkSelf(); err != nil {
		return nil, err
	}
	if err := checkUnusedDir(cfg.Dir); err != nil {
		return nil, err
	}
	s, err := readState(backup)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(s.Root, root.Certificate().Raw) {
		return nil, fmt.Errorf("the backup is of federation %s with root %s, the root key is %s: %w",
			s.Cluster, seal.Fingerprint(s.Root), root.Fingerprint(), seal.ErrForeign)
	}
	if cfg.Cluster != "" && cfg.Cluster != s.Cluster {
		return nil, fmt.Errorf("the backup is of federation %s, the configuration says %s", s.Cluster,
			cfg.Cluster)
	}
	box, unlock, err := openUnusedDir(cfg, deps)
	if err != nil {
		return nil, err
	}
	defer unlock()
	out, err := writeRestoredDir(cfg, deps, box, root, s, backup, number)
	if err != nil { // so that another copy of the backup can be tried at once
		err = errors.Join(err, removeRestoredFiles(cfg.Dir))
	}
	return out, err
}

// restoredFiles are what a restore writes into the directory. The last one makes it a
// coordinator's.
var restoredFiles = []string{"keys", cluster.LogFile, cluster.SnapshotsDir, "blobs", identityFile}

// ErrUsed is returned for a directory that already holds a coordinator's files.
var ErrUsed = errors.New("a restore needs an empty directory")

func checkUnusedDir(dir string) error {
	for _, name := range restoredFiles {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(fmt.Errorf("%s holds %s already: %w", dir, name, ErrUsed), err)
		}
	}
	return nil
}

func removeRestoredFiles(dir string) (err error) {
	for _, name := range restoredFiles {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

// writeRestoredDir writes the new coordinator's directory.
func writeRestoredDir(
	cfg Config, deps Deps, box *seal.Box, root *seal.Root, s *state.State, backup io.Reader,
	number uint64,
) (*Restoration, error) {
	id, err := restoredIdentity(cfg, deps, root)
	if err != nil {
		return nil, err
	}
	next, r, err := restoredState(s, id, root, number, deps.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	if err := restoreBlobs(cfg, deps, box, backup, next); err != nil {
		return nil, err
	}
	if err := cluster.CreateLogFromState(cfg.Dir, cluster.Voter{Name: cfg.Name, Address: cfg.Address},
		restoredTerm, deps.Log, box, next); err != nil {
		return nil, err
	}
	out := &Restoration{Cluster: s.Cluster, Number: r.Number, Records: r.Records}
	for _, v := range s.Coordinators {
		out.Lost = append(out.Lost, v.Name)
		out.Known = out.Known || v.Address == cfg.Address
	}
	return out, id.save(cfg.Dir, box) // last, because it makes the directory a coordinator's
}

func readState(backup io.Reader) (*state.State, error) {
	magic := make([]byte, len(backupMagic))
	if _, err := io.ReadFull(backup, magic); err != nil || string(magic) != backupMagic {
		return nil, badBackup(err)
	}
	b, err := readPart(backup, maxBackupStateBytes)
	if err != nil {
		return nil, badBackup(err)
	}
	s, err := state.Read(bytes.NewReader(b))
	if err == nil && s.Cluster == "" || err != nil && !errors.Is(err, state.ErrNewer) {
		err = badBackup(err)
	}
	return s, err
}

// badBackup wraps a cause, if there is one, in ErrBadBackup.
func badBackup(cause error) error {
	switch {
	case cause == nil:
		return ErrBadBackup
	case errors.Is(cause, ErrBadBackup):
		return cause
	}
	return fmt.Errorf("%w: %w", ErrBadBackup, cause)
}

// restoredIdentity is the new coordinator's: new keys, certified by the root.
func restoredIdentity(cfg Config, deps Deps, root *seal.Root) (*identity, error) {
	k, err := newJoinKeys(deps)
	if err != nil {
		return nil, err
	}
	now := deps.Now()
	id := &identity{Cluster: root.Certificate().Subject.CommonName, Name: cfg.Name,
		Address: cfg.Address, Root: root.Certificate().Raw, Key: k.Key, IssuerKey: k.Issuer}
	if id.Chain, err = root.Certify(seal.RoleCoordinator, cfg.Name, k.public(), now,
		CertificateLife); err != nil {
		return nil, err
	}
	if id.IssuerCert, err = root.CertifyIssuer(cfg.Name, k.issuer(), now,
		CertificateLife); err != nil {
		return nil, err
	}
	id.Voters = []cluster.Voter{{Name: cfg.Name, Address: cfg.Address, Chain: id.Chain}}
	_, err = id.check(now)
	return id, err
}

// restoredState returns the state after the restore, which is a log entry like any other. The only
// coordinator left runs this program, so the newest protocol comes into force first.
func restoredState(
	s *state.State, id *identity, root *seal.Root, number uint64, time int64,
) (*state.State, *audit.Restored, error) {
	if number == 0 {
		number = 1
		if n := len(s.Restored.Numbers); n > 0 {
			number = s.Restored.Numbers[n-1] + 1
		}
	}
	apply := func(index uint64, c *choirv1.Command) error {
		b, err := state.Encode(c)
		if err == nil {
			s, err = state.Apply(s, index, restoredTerm, b)
		}
		return err
	}
	if s.Speaks() < protocol.Current {
		err := apply(s.Index+1,
			&choirv1.Command{Body: &choirv1.Command_AdoptProtocol{AdoptProtocol: &choirv1.AdoptProtocol{
				Version: protocol.Current, Voters: s.RosterVersion(),
			}}})
		if err != nil {
			return nil, nil, err
		}
	}
	r := &audit.Restored{
		Cluster: s.Cluster, Number: number, Records: s.Log.Size(), Root: s.Log.Root(), TimeMS: time,
		Coordinator: audit.Coordinator{Name: id.Name, Address: id.Address, Chain: id.Chain},
		Issuer:      id.IssuerCert,
	}
	r.Signature = root.SignRestoration(r.Message())
	err := apply(audit.EntryOf(number),
		&choirv1.Command{Body: &choirv1.Command_RestoreCluster{
			RestoreCluster: &choirv1.RestoreCluster{Record: audit.Encode(r)}}})
	return s, r, err
}

// restoreBlobs takes over the blobs of a backup. All that the state needs must be there.
func restoreBlobs(cfg Config, deps Deps, box *seal.Box, backup io.Reader, s *state.State) error {
	store := &blobs.Store{Gate: &disk.Gate{}, Dir: filepath.Join(cfg.Dir, "blobs"), Self: cfg.Name,
		Box: box.Sub("blobs"), Log: deps.Log}
	return readBlobs(backup, s,
		func(id state.Digest, body []byte) error { return store.PutWithID(id, body) })
}

// readBlobs hands the blobs of a backup to take, and checks that s lacks none that it needs.
func readBlobs(backup io.Reader, s *state.State, take func(state.Digest, []byte) error) error {
	missing := backupBlobs(s)
	for {
		body, err := readPart(backup, blobs.MaxBytes)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return badBackup(err)
		}
		id := state.Digest(blob.ID(body))
		if err := take(id, body); err != nil {
			return err
		}
		missing = slices.DeleteFunc(missing, func(m state.Digest) bool { return m == id })
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w: %d blobs are missing, such as %v", ErrBadBackup, len(missing), missing[0])
	}
	return nil
}
