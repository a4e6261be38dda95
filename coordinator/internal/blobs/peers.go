package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"choir.example/internal/encoding/blob"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// errDigestMismatch is returned when the data that a peer sent does not match the blob's id.
var errDigestMismatch = errors.New("the received data does not match the blob's id")

// A blobStream is a function that returns the next chunk of a blob each time it is called.
type blobStream = func() (*choirv1.BlobChunk, error)

// fetchAny downloads a blob from any peer into memory.
func (s *Store) fetchAny(ctx context.Context, id [32]byte) (body []byte, err error) {
	err = s.tryPeers(ctx, id, func(recv blobStream) (err error) {
		if body, _, err = Receive(recv); err == nil && blob.ID(body) != id {
			err = errDigestMismatch
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return body, nil
}

// copyAny downloads a blob from any peer to the local disk.
func (s *Store) copyAny(ctx context.Context, id [32]byte) error {
	return s.tryPeers(ctx, id, func(recv blobStream) error {
		first, err := recv()
		if err != nil {
			return err
		}
		return s.receive(id, first, recv)
	})
}

// receive writes a streamed blob to a temporary file. If the content matches id, it moves the file
// to the blob's final path.
func (s *Store) receive(id [32]byte, first *choirv1.BlobChunk, recv blobStream) error {
	d := &blobWriter{store: s, file: &sealedFile{store: s, id: id},
		size: int(min(first.Total, MaxBytes))}
	defer d.close()
	d.pending = make([]byte, 0, min(d.size, blob.LeafBytes))
	err := receiveRest(first, recv, func(b []byte) error { d.add(b); return d.err })
	if err != nil && d.err == nil {
		return err
	}
	d.flush()
	if d.err == nil && d.leaves.ID() != id {
		return errDigestMismatch
	}
	d.commit()
	if d.err != nil {
		s.putFailed(d.err)
	}
	return d.err
}

// tryPeers requests a blob from each peer in turn, and passes the peer's stream to the `take`
// callback. It stops when the callback succeeds or the local disk fails.
func (s *Store) tryPeers(ctx context.Context, id [32]byte, take func(blobStream) error) error {
	reasons := []error{fmt.Errorf("get blob %x: %w", id, ErrMissing)}
	for _, p := range s.Peers() {
		err := fetch(ctx, p, id, take)
		if own := (*LocalDiskError)(nil); err == nil || errors.As(err, &own) {
			return err
		}
		reasons = append(reasons, fmt.Errorf("%s: %w", p.Name, err))
	}
	return errors.Join(reasons...)
}

// fetch downloads a blob from one peer. It gives up if the peer sends nothing for stallTimeout.
func fetch(ctx context.Context, p Peer, id [32]byte, take func(blobStream) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := p.Client()
	if err != nil {
		return err
	}
	stalled := time.AfterFunc(stallTimeout, cancel)
	defer stalled.Stop()
	stream, err := client.FetchBlob(ctx, &choirv1.BlobRequest{Id: id[:]})
	if err != nil {
		return err
	}
	return take(func() (*choirv1.BlobChunk, error) {
		stalled.Reset(stallTimeout)
		// Stop the timeout until the next chunk is requested, so that a slow write to the local
		// disk is not mistaken for an unresponsive peer.
		defer stalled.Stop()
		return stream.Recv()
	})
}

// PutQuorum stores a blob on a majority of the coordinators, including this one. It returns the
// blob's id and the names of those coordinators. Sends to the remaining coordinators continue in
// the background, but a coordinator that is still busy receiving earlier blobs is skipped. The
// caller must not modify body afterwards.
func (s *Store) PutQuorum(
	ctx context.Context, body []byte,
) (_ [32]byte, holders []string, err error) {
	// The id variable must not be a named result. A return statement would write to it while the
	// background goroutines that send to slow peers are still reading it.
	id := blob.ID(body)
	// Write a large blob to disk first and send it from there. Otherwise body would stay in memory
	// until the slowest peer has received it.
	if !MayShare(len(body)) {
		if err := s.PutWithID(id, body); err != nil {
			return id, nil, &LocalDiskError{err}
		}
		return s.replicate(ctx, id)
	}
	return s.writeQuorum(ctx, id, func() error { return s.PutWithID(id, body) },
		func(ctx context.Context, p Peer) error {
			return put(ctx, p, int64(len(body)),
				func(send func(*choirv1.BlobChunk) error) error { return Send(id[:], body, send) })
		})
}

// MayShare reports whether the store may keep using the memory of a blob of this size, in its cache
// or to send it to a slow peer. The memory of a larger blob always belongs to the caller.
func MayShare(size int) bool { return size <= cacheBytes }

// replicate is like PutQuorum for a blob that is already on the local disk.
func (s *Store) replicate(ctx context.Context, id [32]byte) ([32]byte, []string, error) {
	return s.writeQuorum(ctx, id, func() error { return nil },
		func(ctx context.Context, p Peer) error { return s.Send(ctx, p, id) })
}

// writeQuorum stores a blob on this coordinator and its peers, and waits until a majority of the
// coordinators have stored it. The `keep` callback stores the blob locally, and `send` sends it to
// one peer.
func (s *Store) writeQuorum(
	ctx context.Context, id [32]byte, keep func() error, send func(context.Context, Peer) error,
) (_ [32]byte, holders []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	peers := s.Peers()
	majority := (len(peers)+1)/2 + 1
	type result struct {
		name string
		err  error
	}
	results := make(chan result, len(peers))
	for _, p := range peers {
		s.Spawn(func(background context.Context) {
			results <- result{p.Name, s.offer(background, ctx, p, send)}
		})
	}
	if err := keep(); err != nil {
		return id, nil, &LocalDiskError{err}
	}
	// Always list this coordinator as a holder of the blob. A batch of updates is rejected by
	// state.Apply unless the coordinator that summed the batch holds a copy.
	holders = []string{s.Self}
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
		return id, nil, fmt.Errorf("blob %x was stored on %d voters, but a majority requires %d: %w",
			id, len(holders),
			majority, errors.Join(reasons...))
	}
	slices.Sort(holders)
	return id, holders, nil
}

// LocalDiskError reports that a blob could not be written to this coordinator's own disk.
type LocalDiskError struct{ error }

func (e *LocalDiskError) Unwrap() error { return e.error }

// offer sends a blob to a peer. If maxSendsPerPeer sends to that peer are already in progress, it
// waits for one to finish. Cancelling the `caller` context aborts this wait, but does not abort a
// send that has already started.
func (s *Store) offer(
	background, caller context.Context, p Peer, send func(context.Context, Peer) error,
) error {
	lane := s.sendSlots(p.Name)
	select {
	case lane <- struct{}{}:
		defer func() { <-lane }()
		return send(background, p)
	case <-caller.Done():
		return caller.Err()
	}
}

func (s *Store) sendSlots(peer string) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slotsByPeer == nil {
		s.slotsByPeer = map[string]chan struct{}{}
	}
	if s.slotsByPeer[peer] == nil {
		s.slotsByPeer[peer] = make(chan struct{}, maxSendsPerPeer)
	}
	return s.slotsByPeer[peer]
}

// Send sends a blob to a peer. The peer responds after syncing the blob to disk, or immediately if
// it already has the blob.
func (s *Store) Send(ctx context.Context, p Peer, id [32]byte) error {
	r, err := s.Open(ctx, id)
	if err != nil {
		return err
	}
	defer r.Close()
	return put(ctx, p, r.Size(),
		func(send func(*choirv1.BlobChunk) error) error { return sendAll(id[:], r, send) })
}

// put opens a PutBlob stream to a peer and calls write to send a blob of the given size.
func put(
	ctx context.Context, p Peer, size int64, write func(send func(*choirv1.BlobChunk) error) error,
) error {
	ctx, cancel := context.WithTimeout(ctx, blobTimeout+time.Duration(size>>20)*time.Second)
	defer cancel()
	client, err := p.Client()
	if err != nil {
		return err
	}
	stream, err := client.PutBlob(ctx)
	if err != nil {
		return err
	}
	if err := write(stream.Send); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	_, err = stream.CloseAndRecv()
	return err
}

// ServePut stores a blob that a peer sends. If the blob is already stored, ServePut responds after
// the first chunk.
func (s *Store) ServePut(stream choirv1.Peers_PutBlobServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if len(first.Id) != 32 {
		return status.Error(codes.InvalidArgument, "put blob: missing or invalid id")
	}
	id := [32]byte(first.Id)
	if s.verify(id) == nil && s.Check() == nil {
		return stream.SendAndClose(&choirv1.PutBlobReply{})
	}
	if err := s.receive(id, first, stream.Recv); err != nil {
		if own := (*LocalDiskError)(nil); errors.As(err, &own) {
			return status.Errorf(codes.Unavailable, "put blob: %v", err)
		}
		return status.Errorf(codes.InvalidArgument, "put blob: %v", err)
	}
	return stream.SendAndClose(&choirv1.PutBlobReply{})
}

// ServeFetch streams a blob from the local disk to a peer.
func (s *Store) ServeFetch(
	req *choirv1.BlobRequest, stream choirv1.Peers_FetchBlobServer,
) error {
	if len(req.Id) != 32 {
		return status.Error(codes.InvalidArgument, "fetch blob: missing or invalid id")
	}
	r, err := s.openLocal([32]byte(req.Id))
	if err != nil {
		return status.Errorf(codes.NotFound, "fetch blob %x: not stored on this coordinator", req.Id)
	}
	defer r.Close()
	return sendAll(req.Id, r, stream.Send)
}
