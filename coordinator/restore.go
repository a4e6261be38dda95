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
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Restoration describes the result of Restore.
type Restoration struct {
	Cluster string
	Number  uint64   // sequence number of the restore
	Records uint64   // number of records in the backup's audit log
	Lost    []string // names of the backup's coordinators, which are no longer members
	// Known is true if the new coordinator has the same address as one of the coordinators in the
	// backup. Running nodes can then find it without being reconfigured.
	Known bool
}

// restoredTerm is the Raft term in which a restored log starts.
const restoredTerm = 1

// Restore recreates a federation from a backup. It initialises cfg.Dir for a new, single
// coordinator, and authorises the restore with the root key. The coordinators in the backup are no
// longer members, and none of them may be running.
//
// `number` is the sequence number of the restore; 0 means one more than the last restore in the
// backup. cfg must set Name, Dir and Address; deps must set Log, Now and Rand.
//
// Running nodes may have seen events that are newer than the backup. The federation's counters
// therefore jump past any value that a node could have seen; see audit.Restored.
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
		return nil, fmt.Errorf("the backup belongs to federation %s with root %s, but the given root "+
			"key is %s: %w",
			s.Cluster, seal.Fingerprint(s.Root), root.Fingerprint(), seal.ErrForeign)
	}
	if cfg.Cluster != "" && cfg.Cluster != s.Cluster {
		return nil, fmt.Errorf("the backup belongs to federation %s, but the configuration specifies %s",
			s.Cluster,
			cfg.Cluster)
	}
	box, unlock, err := openUnusedDir(cfg, deps)
	if err != nil {
		return nil, err
	}
	defer unlock()
	out, err := writeRestoredDir(cfg, deps, box, root, s, backup, number)
	// Remove the partly restored files, so that the restore can be retried in this directory with
	// another copy of the backup.
	if err != nil {
		err = errors.Join(err, removeRestoredFiles(cfg.Dir))
	}
	return out, err
}

// restoredFiles lists the files that a restore writes to the directory. The last one, the identity
// file, marks the directory as initialised.
var restoredFiles = []string{"keys", cluster.LogFile, cluster.SnapshotsDir, "blobs", identityFile}

// ErrUsed is returned by Restore for a directory that already contains a coordinator's files.
var ErrUsed = errors.New("a restore requires an empty directory")

func checkUnusedDir(dir string) error {
	for _, name := range restoredFiles {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(fmt.Errorf("%s already contains %s: %w", dir, name, ErrUsed), err)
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
	// Write the identity file last, because its presence marks the directory as fully initialised.
	return out, id.save(cfg.Dir, box)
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

// badBackup returns an error that wraps both ErrBadBackup and the given cause, which may be nil.
func badBackup(cause error) error {
	switch {
	case cause == nil:
		return ErrBadBackup
	case errors.Is(cause, ErrBadBackup):
		return cause
	}
	return fmt.Errorf("%w: %w", ErrBadBackup, cause)
}

// restoredIdentity generates the new coordinator's keys and certifies them with the root key.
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

// restoredState takes the state s from a backup and applies a log entry that records the restore.
// It returns the new state and the restore's audit record. It first switches the state to the
// newest protocol version. This is safe because the restored federation has only one coordinator,
// which runs this version of choir.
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

// restoreBlobs copies the blobs of a backup to the blob store. It returns an error if a blob that
// the state needs is missing.
func restoreBlobs(cfg Config, deps Deps, box *seal.Box, backup io.Reader, s *state.State) error {
	store := &blobs.Store{Gate: &disk.Gate{}, Dir: filepath.Join(cfg.Dir, "blobs"), Self: cfg.Name,
		Box: box.Sub("blobs"), Log: deps.Log}
	return readBlobs(backup, s,
		func(id state.Digest, body []byte) error { return store.PutWithID(id, body) })
}

// readBlobs calls `take` for each blob in a backup. It returns an error if the backup lacks a blob
// that the state needs.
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
		return fmt.Errorf("%w: %d blobs are missing, including %v",
			ErrBadBackup, len(missing), missing[0])
	}
	return nil
}
