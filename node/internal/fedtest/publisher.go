package fedtest

import (
	"maps"
	"slices"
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

// Publisher returns releases and their files, like the coordinators of a federation.
type Publisher struct {
	Coordinators   map[string]*seal.Credential // the coordinators, by name
	Releases       map[string]*audit.Released
	Blobs          map[string][]byte
	Asked, Fetched int                // releases and files
	From           uint64             // release that the next ones bring back
	Window         *choirv1.RowWindow // of the releases, for training and judging
	History        []audit.Record     // if set, the one log under which its records are proved
}

// NewPublisher returns a publisher without coordinators and releases.
func NewPublisher() *Publisher {
	return &Publisher{Coordinators: map[string]*seal.Credential{},
		Releases: map[string]*audit.Released{},
		Blobs:    map[string][]byte{}}
}

// Open adds coordinators to a federation that serve the publisher's releases. Their names are their
// addresses.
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

// Prove proves that a short log has a record. The named coordinators sign the log's head, or all if
// there are no names.
func (s *Publisher) Prove(record audit.Record, signers ...string) audit.Proof {
	log := audit.NewLog([][]byte{audit.Encode(&audit.NodeRevoked{Node: "x"}), audit.Encode(record),
		audit.Encode(&audit.NodeRevoked{Node: "y"})})
	leaf := 1
	if s.History != nil {
		log, leaf = audit.Log{}, slices.Index(s.History, record)
		for _, r := range s.History {
			log = log.Append(audit.Encode(r))
		}
	}
	h := audit.Head{Cluster: "test", Size: log.Size(), Root: log.Root()}
	if len(signers) == 0 {
		signers = slices.Sorted(maps.Keys(s.Coordinators))
	}
	for _, name := range signers {
		h.Signatures = append(h.Signatures, audit.Signature{Signer: name,
			Signature: seal.Sign(s.Coordinators[name].Key, audit.DomainHead, h.Message())})
	}
	p, err := log.Prove(uint64(leaf), h)
	if err != nil {
		panic(err) // it is in the log
	}
	return p
}

// ReleaseReply is the reply of an honest coordinator.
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

// AddAs publishes a model's file as another variant.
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

// Ref names a release.
func Ref(model string, version uint64) *choirv1.ReleaseRef {
	return &choirv1.ReleaseRef{Model: model, Version: version}
}
