package fedtest

import (
	"slices"
	"sync"
	"testing"

	"choir.example/internal/encoding/blob"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Publisher serves releases and their files, as the coordinators of a federation do.
type Publisher struct {
	Coordinators   map[string]*seal.Credential // the coordinators, by name
	Releases       map[string]*audit.Released
	Blobs          map[string][]byte
	Asked, Fetched int // number of release requests and blob requests
	// From, if set, marks the releases as rollbacks to this earlier version.
	From   uint64
	Window *choirv1.RowWindow // range of rows that the releases were trained and evaluated on
	// History is an optional audit log. Prove first appends those of its records that the log
	// lacks.
	History []audit.Record

	mu      sync.Mutex // guards the fields below
	log     audit.Log
	records []string // the encoded records of log
}

// NewPublisher returns a Publisher with no coordinators and no releases.
func NewPublisher() *Publisher {
	return &Publisher{Coordinators: map[string]*seal.Credential{},
		Releases: map[string]*audit.Released{},
		Blobs:    map[string][]byte{}}
}

// Open adds the named coordinators to a federation and makes them serve the publisher's releases. A
// coordinator's name is also used as its address.
func (s *Publisher) Open(p *Federation, names ...string) *Publisher {
	for _, name := range names {
		s.Coordinators[name] = p.Coordinator(name, s.Service())
	}
	return s
}

// Add publishes a model with one variant.
func (s *Publisher) Add(t testing.TB, m *model.Model, version uint64) *audit.Released {
	rel := &audit.Released{Model: m.Name, Version: version, Job: "job",
		Variants: []audit.Variant{s.AddAs(t, m, m.Variant)}}
	s.Releases[m.Name] = rel
	return rel
}

// ReleaseReply returns an honest coordinator's response to a request for a release.
func (s *Publisher) ReleaseReply(rel *audit.Released) *choirv1.Release {
	out := &choirv1.Release{Model: rel.Model, Version: rel.Version, Proof: s.Prove(rel).Encode(),
		From: s.From, TrainWindow: s.Window, JudgeWindow: s.Window}
	for _, v := range rel.Variants {
		out.Variants = append(out.Variants,
			&choirv1.Variant{Name: v.Name, Blob: v.Blob[:], Published: v.Published, Reason: v.Reason})
	}
	return out
}

func (s *Publisher) Service() *Service {
	return &Service{
		OnPoll: Hold,
		Heads:  s.Heads(),
		OnRelease: func(r *choirv1.ReleaseRequest) (*choirv1.Release, error) {
			s.Asked++
			if rel := s.Releases[r.Model]; rel != nil {
				return s.ReleaseReply(rel), nil
			}
			return nil, status.Error(codes.NotFound, "no such release")
		},
		OnBlob: func(r *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
			s.Fetched++
			body := s.Blobs[string(r.Id)]
			if body == nil {
				return status.Error(codes.NotFound, "no such blob")
			}
			return Chunks(uint64(len(body)), slices.Collect(slices.Chunk(body, 1<<20))...)(r, stream)
		},
	}
}

// AddAs publishes a model's file under the given variant name.
func (s *Publisher) AddAs(t testing.TB, m *model.Model, variant string) audit.Variant {
	body, id := nodetest.Encode(t, m)
	s.Blobs[string(id[:])] = body
	return audit.Variant{Name: variant, Blob: id, Bytes: uint64(len(body)), Published: true}
}

func (s *Publisher) AddFile(body []byte) audit.Variant {
	id := blob.ID(body)
	s.Blobs[string(id[:])] = body
	return audit.Variant{Name: "float32", Blob: id, Published: true}
}

// Ref returns a reference to a release.
func Ref(model string, version uint64) *choirv1.ReleaseRef {
	return &choirv1.ReleaseRef{Model: model, Version: version}
}
