package blobs

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/shadow"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// saved is a fake of a node's releases, with one saved blob and one recalled blob.
type saved struct{ body, recalled []byte }

func (s *saved) SavedBlob(_ string, id [32]byte) []byte {
	if blob.ID(s.body) != id {
		return nil
	}
	return s.body
}

func (s *saved) RefuseRecalled(id [32]byte) error {
	if blob.ID(s.recalled) != id {
		return nil
	}
	return errors.New("it was recalled")
}

type unwatched struct{}

func (unwatched) Downloading(_, _ uint64) {}
func (unwatched) Computing()              {}

// withShelf returns a fetcher with a directory, and its coordinator.
func withShelf(t *testing.T, dir string) (*Fetcher, *blobShelf) {
	p, s := fedtest.New(t, "test"), &blobShelf{blobs: map[[32]byte][]byte{}}
	p.Coordinator("c1", &fedtest.Service{OnBlob: s.serve})
	c := transport.New(p.Identity("node-01", "c1"),
		transport.Options{Log: p.Logger(), Dial: p.Dial, Now: time.Now})
	t.Cleanup(c.Close)
	return &Fetcher{Cache: NewCache(dir, fedtest.Box(t, dir), true), Client: c, Releases: &saved{},
		Progress: unwatched{}, Log: p.Logger(), KeepAll: true}, s
}

// blobShelf is a mock coordinator that holds some blobs, and returns the same chain of differences
// for every base model.
type blobShelf struct {
	blobs map[[32]byte][]byte
	chain []byte
	job   *jobspec.Job // the job of the tasks; may be nil
	asked []string     // for each request: "chain", "whole", or "OFFSET:-OMIT"
}

func (s *blobShelf) put(body []byte) []byte {
	id := blob.ID(body)
	s.blobs[id] = body
	return id[:]
}

func (s *blobShelf) serve(r *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
	body, what := s.blobs[[32]byte(r.Id)], "whole"
	if r.Base != nil {
		body, what = s.chain, "chain"
	}
	if r.Omit+r.Offset > 0 {
		what = fmt.Sprintf("%d:-%d", r.Offset, r.Omit)
	}
	s.asked = append(s.asked, what)
	return stream.Send(&choirv1.BlobChunk{Total: uint64(len(body)), Offset: r.Offset,
		Data: body[r.Offset : len(body)-int(r.Omit)]})
}

// want fetches a blob for a task, and checks which requests were made.
func (s *blobShelf) want(t *testing.T, f *Fetcher, task *choirv1.Task, id []byte, requests string) {
	t.Helper()
	task.Key, s.asked = &choirv1.RoundKey{Job: "job"}, nil
	body, err := f.fetchCached(t.Context(), task, id, s.job)
	if got := strings.Join(s.asked, " "); err != nil || got != requests ||
		!bytes.Equal(body, s.blobs[[32]byte(id)]) {
		t.Errorf("%d bytes by %q, want the blob by %q: %v", len(body), got, requests, err)
	}
}

// Whatever chain of differences a coordinator sends, the node trains from the model that its task
// names.
func TestWrongChainMeansTheWholeModel(t *testing.T) {
	t.Parallel()
	first, _ := nodetest.Encode(t, nodetest.Model(t, "m", 1))
	next := nodetest.Model(t, "m", 2)
	exact, _ := nodetest.Encode(t, next)
	second := slices.Clone(first)
	right, _ := shadow.Advance(second, exact, next.Network, nil)
	for _, c := range []struct {
		chain    []byte
		requests string
	}{
		{right, "chain"}, {nil, "chain whole"}, {slices.Concat(right, right), "chain whole"},
		{right[:len(right)/2], "chain whole"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, s := withShelf(t, t.TempDir())
			s.want(t, f, &choirv1.Task{Model: s.put(first)}, s.put(first), "whole")
			task := &choirv1.Task{Model: s.put(second), Shadowed: true}
			s.chain = c.chain
			s.want(t, f, task, task.Model, c.requests)
			s.want(t, f, task, task.Model, "")
		})
	}
}

func TestTruncatedBaseMeansTheWholeModel(t *testing.T) {
	t.Parallel()
	first, _ := nodetest.Encode(t, nodetest.Model(t, "m", 1))
	next := nodetest.Model(t, "m", 2)
	exact, _ := nodetest.Encode(t, next)
	second := slices.Clone(first)
	chain, _ := shadow.Advance(second, exact, next.Network, nil)
	for _, size := range []int{3, 20, len(first) - 4, len(first) - 1} {
		synctest.Test(t, func(t *testing.T) {
			f, s := withShelf(t, t.TempDir())
			id := s.put(first)
			s.want(t, f, &choirv1.Task{Model: id}, id, "whole")
			f.Cache.kept("job", keptTraining).Write(fmt.Sprintf("%x", id), 0, first[:size])
			task := &choirv1.Task{Model: s.put(second), Shadowed: true}
			s.chain = chain
			s.want(t, f, task, task.Model, "chain whole")
		})
	}
}

// A node caches statistics from round to round, and candidates until the next evaluation.
func TestWhatANodeKeeps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, s := withShelf(t, t.TempDir())
		id := func(text string) []byte { return s.put([]byte(text)) }
		train := func(model string) *choirv1.Task {
			return &choirv1.Task{Model: id(model), Statistics: id("statistics")}
		}
		evaluate := func(a, b string) *choirv1.Task {
			return &choirv1.Task{Candidates: [][]byte{id(a), id(b)}}
		}
		s.want(t, f, train("1"), id("1"), "whole")
		s.want(t, f, train("1"), id("statistics"), "whole")
		s.want(t, f, train("2"), id("2"), "whole")
		s.want(t, f, train("2"), id("statistics"), "")
		s.want(t, f, evaluate("3", "2"), id("3"), "whole")
		s.want(t, f, evaluate("3", "2"), id("2"), "")
		s.want(t, f, train("3"), id("3"), "")
		s.want(t, f, train("4"), id("4"), "whole")
		s.want(t, f, evaluate("5", "3"), id("5"), "whole")
		s.want(t, f, evaluate("5", "3"), id("3"), "")
		for _, old := range []string{"1", "2"} {
			if body, _ := f.Cache.Find(id(old)); body != nil {
				t.Errorf("model %s is still there", old)
			}
		}
	})
}

// A disk of 4 MiB can hold the model, but would then have too little space for an update.
func TestNodeKeepsNoModelOnATightDisk(t *testing.T) {
	tier.Disks.Require(t)
	f, s := withShelf(t, nodetest.SmallDisk(t, 4<<20))
	task := &choirv1.Task{Model: s.put(make([]byte, 1900<<10))}
	s.want(t, f, task, task.Model, "whole")
	if body, _ := f.Cache.Find(task.Model); body != nil {
		t.Error("it keeps the model")
	}
}

// Downloads of later models and candidates skip the frozen tensors that follow the parameters,
// unless those have changed.
func TestFrozenTensorsAreFetchedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, s := withShelf(t, t.TempDir())
		network := nodetest.Model(t, "m", 1).Network
		s.job = &jobspec.Job{Algorithm: &fedavg.Algorithm{Network: network}}
		size := 8 + 4*network.Size()
		id := func(trained byte, frozen string) []byte {
			return s.put(slices.Concat(make([]byte, size-1), []byte{trained}, []byte(frozen)))
		}
		s.want(t, f, &choirv1.Task{Model: id(1, "frozen")}, id(1, "frozen"), "whole")
		s.want(t, f, &choirv1.Task{Model: id(2, "frozen")}, id(2, "frozen"), "0:-6")
		task := &choirv1.Task{Candidates: [][]byte{id(3, "frozen"), id(3, "thawed")}}
		s.want(t, f, task, task.Candidates[0], "0:-6")
		s.want(t, f, task, task.Candidates[1], fmt.Sprintf("0:-6 %d:-0", size))
	})
}

func TestSavedReleaseIsUsedAndRecalledOneRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, s := withShelf(t, t.TempDir())
		f.Releases = &saved{body: []byte("served"), recalled: []byte("recalled")}
		task := &choirv1.Task{Model: s.put([]byte("served"))}
		s.want(t, f, task, task.Model, "")
		task.Model = s.put([]byte("recalled"))
		_, err := f.fetchCached(t.Context(), task, task.Model, nil)
		nodetest.WantError(t, err, "it was recalled")
	})
}

func TestSchemaOfAnOutlineIsFetchedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, s := withShelf(t, t.TempDir())
		task := &choirv1.Task{Job: fedtest.ToyJob(t)}
		schema := task.Job.Schema
		s.put(schema)
		if err := jobspec.Outline(task.Job); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			whole, err := f.Begin(t.Context(), task)
			if err != nil || !bytes.Equal(whole.Job.Schema, schema) || len(s.asked) != 1 {
				t.Errorf("after the requests %q the job lacks its schema: %v", s.asked, err)
			}
			f.End()
		}
	})
}
