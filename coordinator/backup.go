package coordinator

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"choir.example/coordinator/internal/blobs"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// backupMagic is the first line of a federation backup. The next section is a snapshot of the
// replicated state, followed by one section for each blob. Each section starts with its length in
// eight bytes. A backup contains no private keys. The caller is responsible for encrypting a backup
// when writing it to a file.
const backupMagic = "choir cluster backup 1\n"

// ErrBadBackup is returned for a file that is truncated, damaged or not a backup.
var ErrBadBackup = errors.New("the file is damaged or is not a federation backup")

// maxBackupStateBytes is the maximum size of the state in a backup.
const maxBackupStateBytes = 16 << 30

// Backup streams the replicated state and the blobs that it references.
func (c upkeepService) Backup(
	req *choirv1.BackupRequest, stream choirv1.Upkeep_BackupServer,
) error {
	s, err := c.stateToBackUp(stream.Context(), req.Unconfirmed)
	if err != nil {
		return err
	}
	// Training continues during the backup, so garbage collection could delete a blob before it has
	// been copied. Protect the backup's blobs from deletion until the backup ends.
	defer c.blobKeeper.obsolete.hold(append(backupBlobs(s), keptModels(s)...))()
	w := bufio.NewWriterSize(chunkWriter{stream.Send}, rpc.ChunkBytes)
	err = writeBackup(w, s,
		func(id state.Digest) (*blobs.Reader, error) { return c.blobs.Open(stream.Context(), id) })
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		return status.Errorf(codes.Unavailable, "backup: %v", err)
	}
	return nil
}

// stateToBackUp returns the state to write to a backup. It asks the leader to confirm that this
// coordinator's state is up to date, and normally returns an error if that fails.
//
// If `unconfirmed` is true, a failed confirmation is not an error. The state is then built from
// this coordinator's whole Raft log, including uncommitted entries.
func (c *Coordinator) stateToBackUp(ctx context.Context, unconfirmed bool) (*state.State, error) {
	staleErr := c.freshness.confirm(ctx)
	if staleErr == nil {
		return c.replica.State(), nil
	}
	if !unconfirmed {
		return nil, status.Errorf(codes.Unavailable, "%v", staleErr)
	}
	s, err := c.replica.StateOfWholeLog()
	if err == nil && s.Cluster == "" {
		err = errors.New("this coordinator has not received the Raft log yet")
	}
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "backup: %v", err)
	}
	// The caller was authorised before the newest Raft log entries were applied. The state s
	// includes those entries, and one of them may have revoked the caller's certificate. Check the
	// certificate again.
	if who := caller(ctx); s.Retired(who.Root) || s.Revoked[seal.Fingerprint(who.Certificate.Raw)] {
		return nil, status.Errorf(codes.Unauthenticated, "%s %s: %v", who.Role, who.Name, seal.ErrRevoked)
	}
	return s, nil
}

// chunkWriter is an io.Writer that sends data as BlobChunk messages. It copies the data, because
// gRPC may read a message after Write has returned.
type chunkWriter struct {
	send func(*choirv1.BlobChunk) error
}

func (w chunkWriter) Write(b []byte) (int, error) {
	for chunk := range slices.Chunk(b, rpc.ChunkBytes) {
		if err := w.send(&choirv1.BlobChunk{Data: bytes.Clone(chunk)}); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

func writeBackup(
	w io.Writer, s *state.State, open func(state.Digest) (*blobs.Reader, error),
) error {
	if _, err := io.WriteString(w, backupMagic); err != nil {
		return err
	}
	var packed bytes.Buffer
	if err := s.Write(&packed); err != nil {
		return err
	}
	if err := writePart(w, &packed, int64(packed.Len())); err != nil {
		return err
	}
	needed := backupBlobs(s)
	for i, id := range append(needed, keptModels(s)...) {
		blob, err := open(id)
		if err != nil && i < len(needed) {
			return fmt.Errorf("blob %v: %w", id, err)
		}
		if err != nil {
			// The blob is optional and may have been deleted everywhere, so omit it from the
			// backup.
			continue
		}
		err = writePart(w, blob, blob.Size())
		blob.Close()
		if err != nil {
			return fmt.Errorf("blob %v: %w", id, err)
		}
	}
	return nil
}

func writePart(w io.Writer, body io.Reader, size int64) error {
	_, err := w.Write(binary.BigEndian.AppendUint64(nil, uint64(size)))
	if err == nil {
		_, err = io.CopyN(w, body, size)
	}
	return err
}

// readPart reads one length-prefixed section of a backup. It returns io.EOF at the end of the
// backup.
func readPart(r io.Reader, limit uint64) ([]byte, error) {
	var length [8]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint64(length[:])
	if n > limit {
		return nil, fmt.Errorf("%w: a section of %d bytes exceeds the size limit", ErrBadBackup, n)
	}
	body, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err == nil && uint64(len(body)) < n {
		err = fmt.Errorf("%w: the file is truncated", ErrBadBackup)
	}
	return body, err
}

// keptModels returns the blobs that a backup includes only if they are available. These are the
// models that jobs retain from past rounds, and other blobs that jobs can do without (see
// idleBlobs).
//
// Old jobs without a retention limit keep the model of every round. Their past models are left out
// of the backup.
func keptModels(s *state.State) (out []state.Digest) {
	live := backupBlobs(s)
	for _, j := range s.Jobs {
		ids := idleBlobs(j)
		for _, r := range j.Kept() {
			if j.Keep > 0 {
				ids = append(ids, r.Next)
			}
		}
		for _, id := range ids {
			if !slices.Contains(live, id) && !slices.Contains(out, id) {
				out = append(out, id)
			}
		}
	}
	return out
}

// backupBlobs returns the blobs that a backup must contain. These are all blobs that are still
// needed (see liveBlobs), except those of rounds in progress. Such a round cannot continue after a
// restore, because its updates were encrypted to the keys of the lost coordinators.
func backupBlobs(s *state.State) []state.Digest {
	closed := *s
	closed.Jobs = maps.Clone(s.Jobs)
	for name, old := range s.Jobs {
		if old.Active() != nil {
			j := *old
			j.Rounds = j.Rounds[:len(j.Rounds)-1]
			closed.Jobs[name] = &j
		}
	}
	return liveBlobs(&closed)
}
