package node

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/fedavg"
	"choir.example/internal/canon/blob"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/shadow"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"
)

// blobShelf is a coordinator that has some blobs, and answers every base with one chain.
type blobShelf struct {
	blobs map[[32]byte][]byte
	chain []byte
	asked []string // for each request: "chain", "whole", or "OFFSET:-OMIT"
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

func withShelf(t *testing.T, dir string) (*Node, *blobShelf) {
	p, s := newTestFederation(t, "test"), &blobShelf{blobs: map[[32]byte][]byte{}}
	p.Coordinator("c1", &fedtest.Service{OnBlob: s.serve})
	return p.node(dir, nil, "c1"), s
}

// want fetches a blob for a task, and wants that to take these requests.
func (s *blobShelf) want(t *testing.T, n *Node, task *choirv1.Task, id []byte, requests string) {
	t.Helper()
	task.Key, s.asked = &choirv1.RoundKey{Job: "job"}, nil
	body, err := n.fetchKept(t.Context(), task, id)
	if got := strings.Join(s.asked, " "); err != nil || got != requests ||
		!bytes.Equal(body, s.blobs[[32]byte(id)]) {
		t.Errorf("%d bytes by %q, want the blob by %q: %v", len(body), got, requests, err)
	}
}

// Whatever a coordinator sends as a chain, the node trains from the model that its task names.
func TestWrongChainMeansTheWholeModel(t *testing.T) {
	first, _ := nodetest.Encode(t, nodetest.Model(t, "m", 1))
	next := nodetest.Model(t, "m", 2)
	exact, _ := nodetest.Encode(t, next)
	second := slices.Clone(first)
	right, _ := shadow.Follow(second, exact, next.Network)
	for _, c := range []struct {
		chain    []byte
		requests string
	}{
		{right, "chain"}, {nil, "chain whole"}, {slices.Concat(right, right), "chain whole"},
		{right[:len(right)/2], "chain whole"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, s := withShelf(t, t.TempDir())
			s.want(t, n, &choirv1.Task{Model: s.put(first)}, s.put(first), "whole")
			task := &choirv1.Task{Model: s.put(second), Shadowed: true}
			s.chain = c.chain
			s.want(t, n, task, task.Model, c.requests)
			s.want(t, n, task, task.Model, "")
		})
	}
}

// Statistics last from round to round, and candidates until the next evaluation.
func TestWhatANodeKeeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := withShelf(t, t.TempDir())
		id := func(text string) []byte { return s.put([]byte(text)) }
		train := func(model string) *choirv1.Task {
			return &choirv1.Task{Model: id(model), Statistics: id("statistics")}
		}
		evaluate := func(a, b string) *choirv1.Task {
			return &choirv1.Task{Candidates: [][]byte{id(a), id(b)}}
		}
		s.want(t, n, train("1"), id("1"), "whole")
		s.want(t, n, train("1"), id("statistics"), "whole")
		s.want(t, n, train("2"), id("2"), "whole")
		s.want(t, n, train("2"), id("statistics"), "")
		s.want(t, n, evaluate("3", "2"), id("3"), "whole")
		s.want(t, n, evaluate("3", "2"), id("2"), "")
		s.want(t, n, train("3"), id("3"), "")
		s.want(t, n, train("4"), id("4"), "whole")
		s.want(t, n, evaluate("5", "3"), id("5"), "whole")
		s.want(t, n, evaluate("5", "3"), id("3"), "")
		for _, old := range []string{"1", "2"} {
			if body, _ := n.findKept(id(old)); body != nil {
				t.Errorf("model %s is still there", old)
			}
		}
	})
}

// A disk of 4 MiB holds the model, but then has too little room for an update.
func TestNodeKeepsNoModelOnATightDisk(t *testing.T) {
	n, s := withShelf(t, nodetest.SmallDisk(t, 4<<20))
	task := &choirv1.Task{Model: s.put(make([]byte, 1900<<10))}
	s.want(t, n, task, task.Model, "whole")
	if body, _ := n.findKept(task.Model); body != nil {
		t.Error("it keeps the model")
	}
}

// Later models and candidates leave out what lies behind the parameters, unless that has changed.
func TestFrozenTensorsAreFetchedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := withShelf(t, t.TempDir())
		network := nodetest.Model(t, "m", 1).Network
		n.trainer.lastJob = &parsedJob{Job: jobspec.Job{Algorithm: &fedavg.Algorithm{Network: network}}}
		size := 8 + 4*network.Size()
		id := func(trained byte, frozen string) []byte {
			return s.put(slices.Concat(make([]byte, size-1), []byte{trained}, []byte(frozen)))
		}
		s.want(t, n, &choirv1.Task{Model: id(1, "frozen")}, id(1, "frozen"), "whole")
		s.want(t, n, &choirv1.Task{Model: id(2, "frozen")}, id(2, "frozen"), "0:-6")
		task := &choirv1.Task{Candidates: [][]byte{id(3, "frozen"), id(3, "thawed")}}
		s.want(t, n, task, task.Candidates[0], "0:-6")
		s.want(t, n, task, task.Candidates[1], fmt.Sprintf("0:-6 %d:-0", size))
	})
}
