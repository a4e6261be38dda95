// Package blobs stores the bulk data of a federation: models, statistics and batches of updates. A
// blob is named by the hash of its content, and lies on a majority of the coordinators before the
// log names it.
//
// Packages coordinator and rounds use it. It does not know what a blob means or when it may be
// deleted.
package blobs

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/leaf/blob"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	MaxBytes     = 1 << 30          // largest blob
	blobTimeout  = 30 * time.Second // to send one blob to a peer, plus one second per MiB
	stallTimeout = 3 * time.Second  // a fetch from a silent peer ends after this time
	// blobs being sent to one peer; a slow peer fetches the others when it needs them
	blobLane = 4
)

// ErrMissing says that no reachable coordinator has a blob.
var ErrMissing = errors.New("no reachable coordinator has the blob")

// Store keeps content-addressed blobs. Each blob is synced on a quorum of voters before a log entry
// names it. On disk each leaf is sealed under the coordinator's data key, which binds it to the
// blob's id and to its position.
type Store struct {
	*disk.Gate
	Dir   string
	Self  string // this voter's name
	Box   *seal.Box
	Log   *slog.Logger
	Peers func() []Peer                   // the other voters
	Spawn func(func(ctx context.Context)) // background work that outlives a call
	swept sync.Once

	PutFailed func(error)       // is called when the disk refuses a peer's blob; may be nil
	Damaged   func(id [32]byte) // is called for each damaged blob; may be nil

	space diskSpace

	mu      sync.Mutex                 // guards the fields below
	lanes   map[string]chan struct{}   // by peer
	reading map[[32]byte]chan struct{} // closed when the reader is done
	memory  blobMemory
}

// Peer is another voter that stores blobs.
type Peer struct {
	Name   string
	Client func() (choirv1.PeersClient, error)
}

// Path returns the file of a blob.
func (s *Store) Path(id [32]byte) string {
	name := hex.EncodeToString(id[:])
	return filepath.Join(s.Dir, name[:2], name[2:])
}

func leafPlace(id [32]byte, i int) []byte { return fmt.Appendf(nil, "%x|%d", id, i) }

// Has reports whether the blob is on this disk. It does not verify it.
func (s *Store) Has(id [32]byte) bool {
	_, err := os.Stat(s.Path(id))
	return err == nil
}

// Put stores a blob durably on this disk and returns its id. It verifies an existing copy, because
// this coordinator then counts towards the quorum.
func (s *Store) Put(body []byte) ([32]byte, error) {
	id := blob.ID(body)
	return id, s.Keep(id, body)
}

// Keep is Put for a blob whose id the caller has computed.
func (s *Store) Keep(id [32]byte, body []byte) error {
	if len(body) > MaxBytes {
		return fmt.Errorf("store blob of %d bytes: at most %d are allowed", len(body), MaxBytes)
	}
	if _, err := s.Local(id); err == nil {
		return s.Check()
	}
	err := s.Write(func() error { return s.store(id, body) })
	s.space.note(err, len(body))
	if err != nil {
		return fmt.Errorf("store blob %x: %w", id, err)
	}
	return nil
}

// store writes a blob completely or not at all, even if the power fails. It seals the leaves into a
// temporary file, syncs and renames it, and syncs the directory.
func (s *Store) store(id [32]byte, body []byte) error {
	path := s.Path(id)
	if err := makeDirs(s.Dir, filepath.Dir(path)); err != nil {
		return err
	}
	draft, err := s.draft(id, slices.Chunk(body, blob.LeafBytes))
	defer os.Remove(draft) // nothing to remove once it is renamed
	if err != nil {
		return err
	}
	if err := os.Rename(draft, path); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(path))
}

// draft writes a blob into a temporary file and returns its name, also after an error.
func (s *Store) draft(id [32]byte, leaves iter.Seq[[]byte]) (name string, err error) {
	s.swept.Do(s.sweep)
	f, err := os.CreateTemp(s.Dir, ".new-*") // mode 0600
	if err != nil {
		return "", err
	}
	i, buf := 0, []byte(nil)
	for leaf := range leaves {
		buf = s.Box.AppendSeal(slices.Grow(buf[:0], len(leaf)+seal.Overhead), leafPlace(id, i), leaf)
		if _, err = f.Write(buf); err != nil {
			break
		}
		i++
	}
	if err == nil {
		err = f.Sync()
	}
	return f.Name(), errors.Join(err, f.Close())
}

// sweep removes temporary files that a crash left.
func (s *Store) sweep() {
	left, _ := filepath.Glob(filepath.Join(s.Dir, ".new-*")) // the pattern is well formed
	for _, path := range left {
		if err := os.Remove(path); err != nil {
			s.Log.Warn("half-written blob not removed", "error", err)
		}
	}
}

// makeDirs creates directories, each inside the previous one, and syncs the parent of each new one.
func makeDirs(dirs ...string) error {
	for _, dir := range dirs {
		err := os.Mkdir(dir, 0o700)
		if err == nil {
			err = disk.SyncDir(filepath.Dir(dir))
		}
		if err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	return nil
}

// Local reads and verifies a blob on this disk. It removes a damaged file, which is then fetched
// again.
func (s *Store) Local(id [32]byte) ([]byte, error) {
	f, err := os.Open(s.Path(id))
	if err != nil {
		return nil, err
	}
	defer f.Close() // only read
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	body := make([]byte, 0, info.Size())
	buf := make([]byte, min(info.Size(), blob.LeafBytes+seal.Overhead))
	for i := 0; ; i++ {
		n, err := io.ReadFull(f, buf)
		if n == 0 && (err == nil || errors.Is(err, io.EOF)) {
			break
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, fmt.Errorf("read blob %x: %w", id, err)
		}
		if body, err = s.Box.AppendOpen(body, leafPlace(id, i), buf[:n]); err != nil {
			return nil, s.discard(id)
		}
	}
	if blob.ID(body) != id {
		return nil, s.discard(id)
	}
	return body, nil
}

func (s *Store) discard(id [32]byte) error {
	s.Log.Warn("blob on disk is damaged; it will be fetched from a peer", "blob",
		hex.EncodeToString(id[:]))
	s.tellDamage(id)
	err := s.Write(func() error { return os.Remove(s.Path(id)) })
	if err != nil && !errors.Is(err, disk.ErrKilled) {
		s.Log.Warn("damaged blob not removed", "error", err)
	}
	return ErrMissing
}

// Get returns a verified blob from memory, this disk or a peer. Callers share the bytes and must
// not change them.
func (s *Store) Get(ctx context.Context, id [32]byte) ([]byte, error) {
	done, err := s.Acquire(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("get blob %x: %w", id, err)
	}
	defer done()
	if body, ok := s.recall(id); ok {
		return body, nil
	}
	body, err := s.Local(id)
	if err != nil {
		body, err = s.fetchAny(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory.add(id, body)
	return body, nil
}

// Repair makes sure that a blob is intact on this disk. It takes a missing one from memory or from
// a peer.
func (s *Store) Repair(ctx context.Context, id [32]byte) error {
	done, err := s.Acquire(ctx, id)
	if err != nil {
		return fmt.Errorf("get blob %x: %w", id, err)
	}
	defer done()
	if _, err := s.Local(id); err == nil {
		return nil
	}
	body, ok := s.recall(id)
	if !ok {
		if body, err = s.fetchAny(ctx, id); err != nil {
			return err
		}
	}
	return s.Keep(id, body)
}

func (s *Store) putFailed(err error) {
	if s.PutFailed != nil {
		s.PutFailed(err)
	}
}

// Cache keeps a blob in memory because many nodes will request it soon. body must not change
// afterwards.
func (s *Store) Cache(id [32]byte, body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.memory.get(id); !ok {
		s.memory.keep(id, body)
	}
}

func (s *Store) recall(id [32]byte) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.memory.get(id)
}

// DropCache empties the memory, so the next read of every blob uses the disk.
func (s *Store) DropCache() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory = blobMemory{}
}

// Acquire waits until no other caller reads or fetches the blob, as a whole cohort requests the
// same model at once. done lets the next caller continue.
func (s *Store) Acquire(ctx context.Context, id [32]byte) (done func(), err error) {
	for {
		s.mu.Lock()
		busy, ok := s.reading[id]
		if !ok {
			break
		}
		s.mu.Unlock()
		select {
		case <-busy:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer s.mu.Unlock()
	if s.reading == nil {
		s.reading = map[[32]byte]chan struct{}{}
	}
	mine := make(chan struct{})
	s.reading[id] = mine
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.reading, id)
		close(mine)
	}, nil
}

// fetchAny asks the peers one by one and stores the blob that it gets.
func (s *Store) fetchAny(ctx context.Context, id [32]byte) ([]byte, error) {
	reasons := []error{fmt.Errorf("get blob %x: %w", id, ErrMissing)}
	for _, p := range s.Peers() {
		body, err := s.fetch(ctx, p, id)
		if err != nil {
			reasons = append(reasons, fmt.Errorf("%s: %w", p.Name, err))
			continue
		}
		if err := s.Keep(id, body); err != nil {
			s.putFailed(err)
		}
		return body, nil
	}
	return nil, errors.Join(reasons...)
}

// fetch fetches a blob from one peer, for as long as that peer keeps sending.
func (s *Store) fetch(ctx context.Context, p Peer, id [32]byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := p.Client()
	if err != nil {
		return nil, err
	}
	stalled := time.AfterFunc(stallTimeout, cancel)
	defer stalled.Stop()
	stream, err := client.FetchBlob(ctx, &choirv1.BlobRequest{Id: id[:]})
	if err != nil {
		return nil, err
	}
	body, _, err := Receive(func() (*choirv1.BlobChunk, error) {
		m, err := stream.Recv()
		stalled.Reset(stallTimeout)
		return m, err
	})
	if err != nil {
		return nil, err
	}
	if blob.ID(body) != id {
		return nil, fmt.Errorf("the peer sent other bytes than blob %x", id)
	}
	return body, nil
}

// receiveRest reads a blob stream from its second chunk to its end. It does not trust the announced
// size: beyond a first allocation, memory grows only with received data.
func receiveRest(
	first *choirv1.BlobChunk, recv func() (*choirv1.BlobChunk, error),
) ([]byte, error) {
	if first.Total > MaxBytes {
		return nil, fmt.Errorf("blob of %d bytes, at most %d are allowed", first.Total, MaxBytes)
	}
	body := append(make([]byte, 0, min(first.Total, 64<<20)), first.Data...)
	for uint64(len(body)) < first.Total {
		m, err := recv()
		if err != nil {
			if errors.Is(err, io.EOF) {
				return nil, fmt.Errorf("stream ended after %d of %d bytes", len(body), first.Total)
			}
			return nil, err
		}
		if len(m.Data) == 0 {
			return nil, fmt.Errorf("empty chunk after %d of %d bytes", len(body), first.Total)
		}
		body = append(body, m.Data...)
	}
	if uint64(len(body)) != first.Total {
		return nil, fmt.Errorf("%d bytes instead of %d", len(body), first.Total)
	}
	return body, nil
}

// PutQuorum stores a blob on a majority of the voters, including this one. It returns the blob's id
// and the voters that hold it. Other voters get the blob in the background unless they are behind.
// body must not change afterwards.
func (s *Store) PutQuorum(
	ctx context.Context, body []byte,
) (id [32]byte, holders []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	peers := s.Peers()
	majority := (len(peers)+1)/2 + 1
	type result struct {
		name string
		err  error
	}
	results := make(chan result, len(peers))
	id = blob.ID(body)
	for _, p := range peers {
		s.Spawn(func(background context.Context) {
			results <- result{p.Name,
				s.offer(background, ctx, p, id, body)}
		})
	}
	if err := s.Keep(id, body); err != nil {
		return id, nil, &OwnDiskError{err}
	}
	holders = []string{s.Self} // Apply requires the proposer among the holders
	var reasons []error
	for range peers {
		if len(holders) >= majority {
			break
		}
		select {
		case r := <-results:
			if r.err != nil {
				reasons = append(reasons, fmt.Errorf("%s: %w", r.name, r.err))
			} else {
				holders = append(holders, r.name)
			}
		case <-ctx.Done():
			return id, nil, ctx.Err()
		}
	}
	if len(holders) < majority {
		return id, nil, fmt.Errorf("blob %x is on %d voters, a majority is %d: %w", id, len(holders),
			majority, errors.Join(reasons...))
	}
	slices.Sort(holders)
	return id, holders, nil
}

// OwnDiskError says that this coordinator's disk did not take a blob.
type OwnDiskError struct{ error }

func (e *OwnDiskError) Unwrap() error { return e.error }

// offer waits for a free slot to a peer while the caller waits for the quorum. It then sends the
// blob, even if the caller no longer waits.
func (s *Store) offer(
	background, caller context.Context, p Peer, id [32]byte, body []byte,
) error {
	lane := s.lane(p.Name)
	select {
	case lane <- struct{}{}:
		defer func() { <-lane }()
		return s.Send(background, p, id, body)
	case <-caller.Done():
		return caller.Err()
	}
}

func (s *Store) lane(peer string) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lanes == nil {
		s.lanes = map[string]chan struct{}{}
	}
	if s.lanes[peer] == nil {
		s.lanes[peer] = make(chan struct{}, blobLane)
	}
	return s.lanes[peer]
}

// Send sends a blob to a peer. The peer answers when the blob is synced, or at once if it already
// has it.
func (s *Store) Send(ctx context.Context, p Peer, id [32]byte, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, blobTimeout+time.Duration(len(body)>>20)*time.Second)
	defer cancel()
	client, err := p.Client()
	if err != nil {
		return err
	}
	stream, err := client.PutBlob(ctx)
	if err != nil {
		return err
	}
	if err := Send(id[:], body, stream.Send); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	_, err = stream.CloseAndRecv()
	return err
}

// ServePut stores a blob that a peer sends. If the blob is already here, ServePut answers after the
// first chunk.
func (s *Store) ServePut(stream choirv1.Peers_PutBlobServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if len(first.Id) != 32 {
		return status.Error(codes.InvalidArgument, "put blob: no id")
	}
	id := [32]byte(first.Id)
	if _, err := s.Local(id); err == nil && s.Check() == nil {
		return stream.SendAndClose(&choirv1.PutBlobReply{})
	}
	body, err := receiveRest(first, stream.Recv)
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "put blob: %v", err)
	}
	if blob.ID(body) != id {
		return status.Error(codes.InvalidArgument, "put blob: the bytes are not the blob announced")
	}
	if err := s.Keep(id, body); err != nil {
		s.putFailed(err)
		return status.Errorf(codes.Unavailable, "put blob: %v", err)
	}
	return stream.SendAndClose(&choirv1.PutBlobReply{})
}

// ServeFetch streams a blob from this disk.
func (s *Store) ServeFetch(
	req *choirv1.BlobRequest, stream choirv1.Peers_FetchBlobServer,
) error {
	if len(req.Id) != 32 {
		return status.Error(codes.InvalidArgument, "fetch blob: no id")
	}
	body, err := s.Local([32]byte(req.Id))
	if err != nil {
		return status.Errorf(codes.NotFound, "fetch blob %x: not here", req.Id)
	}
	return Send(req.Id, body, stream.Send)
}
