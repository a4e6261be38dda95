package node

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/canon/blob"
	"choir.example/internal/testutil/slow"
	"choir.example/model"
	"choir.example/node/inference"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// publisher returns releases and their files, like the coordinators of a federation.
type publisher struct {
	coordinators   map[string]*seal.Credential // the coordinators, by name
	releases       map[string]*audit.Released
	blobs          map[string][]byte
	asked, fetched int            // releases and files
	from           uint64         // release that the next ones bring back
	history        []audit.Record // if set, the one log under which its records are proved
}

func newPublisher() *publisher {
	return &publisher{coordinators: map[string]*seal.Credential{},
		releases: map[string]*audit.Released{},
		blobs:    map[string][]byte{}}
}

// open adds coordinators to a federation that serve the publisher's releases. Their names are their
// addresses.
func (s *publisher) open(p *testFederation, names ...string) *publisher {
	for _, name := range names {
		s.coordinators[name] = p.coordinator(name, s.service())
	}
	return s
}

// add publishes a model with one variant.
func (s *publisher) add(t testing.TB, m *model.Model, version uint64) *audit.Released {
	rel := &audit.Released{Model: m.Name, Version: version, Job: "job",
		Variants: []audit.Variant{s.addAs(t, m, m.Variant)}}
	s.releases[m.Name] = rel
	return rel
}

// prove proves that a short log has a record. The named coordinators sign the log's head, or all if
// there are no names.
func (s *publisher) prove(record audit.Record, signers ...string) audit.Proof {
	log := audit.NewLog([][]byte{audit.Encode(&audit.NodeRevoked{Node: "x"}), audit.Encode(record),
		audit.Encode(&audit.NodeRevoked{Node: "y"})})
	leaf := 1
	if s.history != nil {
		log, leaf = audit.Log{}, slices.Index(s.history, record)
		for _, r := range s.history {
			log = log.Append(audit.Encode(r))
		}
	}
	h := audit.Head{Cluster: "test", Size: log.Size(), Root: log.Root()}
	if len(signers) == 0 {
		signers = slices.Sorted(maps.Keys(s.coordinators))
	}
	for _, name := range signers {
		h.Signatures = append(h.Signatures, audit.Signature{Signer: name,
			Signature: seal.Sign(s.coordinators[name].Key, audit.DomainHead, h.Message())})
	}
	p, err := log.Prove(uint64(leaf), h)
	if err != nil {
		panic(err) // it is in the log
	}
	return p
}

// answer is the reply of an honest coordinator.
func (s *publisher) answer(rel *audit.Released) *choirv1.Release {
	out := &choirv1.Release{Model: rel.Model, Version: rel.Version, Proof: s.prove(rel).Encode(),
		From: s.from}
	for _, v := range rel.Variants {
		out.Variants = append(out.Variants,
			&choirv1.Variant{Name: v.Name, Blob: v.Blob[:], Published: v.Published, Reason: v.Reason})
	}
	return out
}

func (s *publisher) service() *service {
	return &service{
		release: func(r *choirv1.ReleaseRequest) (*choirv1.Release, error) {
			s.asked++
			if rel := s.releases[r.Model]; rel != nil {
				return s.answer(rel), nil
			}
			return nil, status.Error(codes.NotFound, "no such release")
		},
		blob: func(r *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
			s.fetched++
			body := s.blobs[string(r.Id)]
			if body == nil {
				return status.Error(codes.NotFound, "no such blob")
			}
			return stream.Send(&choirv1.BlobChunk{Data: body, Total: uint64(len(body))})
		},
	}
}

// follower returns a node that serves float32 models and does not run. Its roster has the
// publisher's coordinators.
func (p *testFederation) follower(s *publisher, dir string, addresses ...string) *Node {
	n := p.node(dir, func(c *Config, _ *Deps) { c.Variant, c.HTTP = "float32", "127.0.0.1:0" },
		addresses...)
	n.updateRoster(context.Background(), &choirv1.PollReply{Roster: rosterOf(1, s.coordinators, slices.Sorted(maps.Keys(s.coordinators))...)})
	return n
}

func ref(model string, version uint64) *choirv1.ReleaseRef {
	return &choirv1.ReleaseRef{Model: model, Version: version}
}

// serves fails unless the node serves a model in a version.
func serves(t testing.TB, n *Node, m *model.Model, version uint64) {
	t.Helper()
	_, id := nodetest.Encode(t, m)
	want := inference.ModelInUse{Name: m.Name, Version: version, Variant: m.Variant,
		Digest: hex.EncodeToString(id[:])}
	if got := n.server.InUse(); !slices.Contains(got, want) || n.releaseVersions()[m.Name] != version {
		t.Errorf("serves %+v, holds %v, want %+v", got, n.releaseVersions(), want)
	}
}

// A node without a prediction server receives each release once. Then its polls wait for work
// again, so that rounds do not begin with a pause.
func TestReleasesArePassedWithoutAServer(t *testing.T) {
	n := newTestFederation(t, "test").node(t.TempDir(), nil, "c1")
	for _, version := range []uint64{1, 2} {
		n.hear(t.Context(), n.request(nil),
			&choirv1.PollReply{Releases: []*choirv1.ReleaseRef{ref("toy", version)}})
		if n.request(nil).Versions["toy"] != version {
			t.Errorf("release %d: the next poll says %v", version, n.request(nil).Versions)
		}
	}
}

func TestReleasesAreServedAndKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dir, s := newTestFederation(t, "test"), t.TempDir(), newPublisher()
		s.open(p, "c1")
		n := p.follower(s, dir, "c1")
		var told []string
		n.deps.Observe.Released = func(model string, _ uint64, variant string) {
			told = append(told,
				model+" "+variant)
		}
		first, second, other := nodetest.Model(t, "toy", 1), nodetest.Model(t, "toy", 2),
			nodetest.Model(t, "../other", 3)
		for _, x := range []struct {
			m       *model.Model
			version uint64
		}{{first, 1}, {other, 9}, {second, 2}} {
			s.add(t, x.m, x.version)
			if !n.follow(t.Context(), ref(x.m.Name, x.version)) {
				t.Fatalf("not taken: %s", p.log)
			}
			serves(t, n, x.m, x.version)
		}
		serves(t, n, other, 9) // one model's release leaves the others alone
		if len(told) != 3 || told[1] != "../other float32" {
			t.Errorf("told of %q", told)
		}
		if info, err := os.Stat(n.releasePath("toy")); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%v, %v", info, err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}

		n = p.follower(s, dir, "nowhere")
		n.loadReleases()
		serves(t, n, second, 2)
		serves(t, n, other, 9)
		_ = n.Close()

		n = p.follower(s, dir, "nowhere")
		flip(t, n.releasePath("toy"))
		if err := os.Rename(n.releasePath("../other"), n.releasePath("another")); err != nil {
			t.Fatal(err)
		}
		nodetest.WriteFile(t, n.releasePath("short"), []byte("x"))
		n.loadReleases()
		if len(n.server.InUse()) != 0 || len(n.releaseVersions()) != 0 {
			t.Errorf("damaged releases are served: %v", n.releaseVersions())
		}
		if p.log.count("level=WARN", "saved release not used", "it is damaged") != 2 ||
			p.log.count("saved release not used", `of model \"../other\"`) != 1 {
			t.Errorf("log: %s", p.log)
		}
	})
}

// A release of the model that the node serves needs no download.
func TestAReleaseOfTheSameModelIsNotFetched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := newTestFederation(t, "test"), newPublisher()
		s.open(p, "c1")
		n := p.follower(s, t.TempDir(), "c1")
		m := nodetest.Model(t, "toy", 1)
		s.add(t, m, 1)
		n.follow(t.Context(), ref("toy", 1))
		s.add(t, m, 2)
		clear(s.blobs)
		if !n.follow(t.Context(), ref("toy", 2)) {
			t.Fatalf("not taken: %s", p.log)
		}
		serves(t, n, m, 2)
	})
}

// If the configured variant changes, the node stops using the old one and fetches the new one.
func TestAnotherVariantIsFetchedAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dir, s := newTestFederation(t, "test"), t.TempDir(), newPublisher()
		s.open(p, "c1")
		s.add(t, nodetest.Model(t, "toy", 1), 1)
		n := p.follower(s, dir, "c1")
		n.follow(t.Context(), ref("toy", 1))
		_ = n.Close()
		n = p.follower(s, dir, "c1")
		n.cfg.Variant = "int8"
		n.loadReleases()
		if len(n.releaseVersions()) != 0 {
			t.Errorf("holds %v", n.releaseVersions())
		}
		s.add(t, quantised(t), 1)
		n.follow(t.Context(), ref("toy", 1))
		serves(t, n, quantised(t), 1)
	})
}

// If a release lacks the configured variant, the node serves int8, or float32 where int8 was
// withheld. It says so once, and still has it after a restart without coordinators.
func TestALackingVariantIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dir, s := newTestFederation(t, "test"), t.TempDir(), newPublisher()
		s.open(p, "c1")
		start := func(variant, address string) *Node {
			n := p.follower(s, dir, address)
			n.cfg.Variant = variant
			n.loadReleases()
			return n
		}
		n := start("pruned-int8", "c1")
		whole, small := nodetest.Model(t, "toy", 1), quantised(t)
		for version, want := range []*model.Model{small, whole, small} {
			rel := s.add(t, whole, uint64(version+1))
			rel.Variants = append(rel.Variants, s.addAs(t, small, "int8"))
			rel.Variants[1].Published = want == small
			n.follow(t.Context(), ref("toy", rel.Version))
			serves(t, n, want, rel.Version)
			if p.log.count("level=WARN", "not published in the configured variant",
				fmt.Sprintf("version=%d variant=pruned-int8 instead=%s", rel.Version, want.Variant)) != 1 {
				t.Errorf("release %d: %s", rel.Version, p.log)
			}
		}
		_ = n.Close()
		n = start("pruned-int8", "nowhere")
		serves(t, n, small, 3)
		_ = n.Close()
		n = start("float32", "nowhere")
		if len(n.releaseVersions()) != 0 {
			t.Errorf("another variant is configured, and the node still holds %v", n.releaseVersions())
		}
	})
}

// A bad release never replaces the one in use, in memory or on disk. The node does not ask again
// for a release that cannot work, but does for one that may come later.
func TestBadReleasesLeaveTheOldOne(t *testing.T) {
	slow.Test(t)
	good := nodetest.Model(t, "toy", 2)
	for name, c := range map[string]struct {
		change func(s *publisher, rel *audit.Released)
		say    string
		final  bool
	}{
		"another blob": {func(s *publisher, rel *audit.Released) {
			body, _ := nodetest.Encode(t, nodetest.Model(t, "toy", 3))
			s.blobs[string(rel.Variants[0].Blob[:])] = body
		}, "another blob than requested", false},
		"a flipped bit": {func(s *publisher, rel *audit.Released) {
			s.blobs[string(rel.Variants[0].Blob[:])][900] ^= 1
		}, "another blob than requested", false},
		"no blob": {func(s *publisher, rel *audit.Released) { clear(s.blobs) }, "no such blob", false},
		"no release": {func(s *publisher, rel *audit.Released) { clear(s.releases) }, "no such release",
			false},
		"another version": {func(s *publisher, rel *audit.Released) { rel.Version = 8 },
			"the proof is for another record: released", false},
		"another model": {func(s *publisher, rel *audit.Released) { rel.Model = "tay" },
			"the proof is for another record: released", false},
		"withheld": {func(s *publisher, rel *audit.Released) {
			rel.Variants[0].Published, rel.Variants[0].Reason = false, "AUC fell"
		}, "withheld: AUC fell", true},
		"no variants": {func(s *publisher, rel *audit.Released) { rel.Variants = nil },
			"no variant float32", true},
		"other variants": {func(s *publisher, rel *audit.Released) { rel.Variants[0].Name = "student" },
			"no variant float32", true},
		"file of another": {func(s *publisher, rel *audit.Released) {
			rel.Variants[0] = s.addAs(t,
				nodetest.Model(t, "tay", 1), "float32")
		}, `holds variant float32 of model \"tay\"`, true},
		"file of int8": {func(s *publisher, rel *audit.Released) {
			rel.Variants[0] = s.addAs(t,
				quantised(t), "float32")
		}, `holds variant int8 of model \"toy\"`, true},
		"answers no numbers": {func(s *publisher, rel *audit.Released) {
			rel.Variants[0] = s.addAs(t, nodetest.WildModel(t), "float32")
		}, "its self-test: its predictions for synthetic rows are not numbers", true},
		"another label": {func(s *publisher, rel *audit.Released) {
			schema := nodetest.Schema(t)
			schema.LabelColumn().Name = "other"
			schema.Label = "other"
			rel.Variants[0] = s.addAs(t, nodetest.ModelOf(t, schema, "toy", 1), "float32")
		}, "it predicts other (boolean), but version 1 predicts", true},
		"file that is none": {func(s *publisher,
			rel *audit.Released) {
			rel.Variants[0] = s.addFile([]byte("no model"))
		}, "release refused",
			true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, dir, s := newTestFederation(t, "test"), t.TempDir(), newPublisher()
				s.open(p, "c1")
				n := p.follower(s, dir, "c1")
				old := nodetest.Model(t, "toy", 1)
				s.add(t, old, 1)
				n.follow(t.Context(), ref("toy", 1))
				kept, err := os.ReadFile(n.releasePath("toy"))
				if err != nil {
					t.Fatal(err)
				}
				c.change(s, s.add(t, good, 2))
				start := time.Now()
				if n.follow(t.Context(), ref("toy", 2)) != c.final {
					t.Errorf("settled is not %v", c.final)
				}
				if took := time.Since(start); took > fetchTimeout+time.Second {
					t.Errorf("it took %v", took)
				}
				if p.log.count("level=WARN", c.say) == 0 {
					t.Errorf("the log does not say %q: %s", c.say, p.log)
				}
				if version, _ := n.server.Version("toy"); version != 1 ||
					(n.releaseVersions()["toy"] == 2) != c.final {
					t.Errorf("serves version %d, holds %v", version, n.releaseVersions())
				}
				if now, err := os.ReadFile(n.releasePath("toy")); string(now) != string(kept) {
					t.Errorf("the kept file changed, %v", err)
				}
				s.add(t, good, 3)
				n.follow(t.Context(), ref("toy", 3))
				serves(t, n, good, 3)
			})
		})
	}
}

// addAs publishes a model's file as another variant.
func (s *publisher) addAs(t testing.TB, m *model.Model, variant string) audit.Variant {
	body, id := nodetest.Encode(t, m)
	s.blobs[string(id[:])] = body
	return audit.Variant{Name: variant, Blob: id, Published: true}
}

func (s *publisher) addFile(body []byte) audit.Variant {
	id := blob.ID(body)
	s.blobs[string(id[:])] = body
	return audit.Variant{Name: "float32", Blob: id, Published: true}
}

// If one of three coordinators lies about a release, the node reports it once and keeps the old
// release until it reaches an honest coordinator.
func TestALyingCoordinatorReleasesNothing(t *testing.T) {
	slow.Test(t)
	for name, c := range map[string]struct {
		lie func(s *publisher, false *audit.Released, stranger *publisher) []byte // the proof with it
		say string
	}{
		"no proof": {func(*publisher, *audit.Released, *publisher) []byte { return nil },
			"there is no proof"},
		"nonsense": {func(*publisher, *audit.Released, *publisher) []byte { return []byte("x") },
			"decode proof"},
		"signs alone": {func(s *publisher, f *audit.Released,
			_ *publisher) []byte {
			return s.prove(f, "c1").Encode()
		},
			"1 of 3 coordinators signed, a majority is 2"},
		"signs as others": {func(s *publisher, f *audit.Released, _ *publisher) []byte {
			p := s.prove(f)
			for i := range p.Head.Signatures {
				p.Head.Signatures[i].Signature = p.Head.Signatures[0].Signature
			}
			return p.Encode()
		}, "signature of c2: signature does not verify"},
		"has friends elsewhere": {func(_ *publisher, f *audit.Released,
			stranger *publisher) []byte {
			return stranger.prove(f).Encode()
		}, "0 of 3 coordinators signed"},
		"under the true head": {func(s *publisher, f *audit.Released, _ *publisher) []byte {
			p := s.prove(s.releases["toy"])
			p.Record = audit.Encode(f)
			return p.Encode()
		}, "record 1 is not in the log of 3 records"},
		"the proof of another model": {func(s *publisher, f *audit.Released, _ *publisher) []byte {
			f.Model = "tay"
			return s.prove(f).Encode()
		}, "the proof is for another record: released"},
		"the proof of another version": {func(s *publisher, f *audit.Released, _ *publisher) []byte {
			f.Version = 1
			return s.prove(f).Encode()
		}, "the proof is for another record: released"},
		"the proof of something else": {func(s *publisher, _ *audit.Released, _ *publisher) []byte {
			return s.prove(&audit.NodeRevoked{Node: "x"}).Encode()
		}, "the proof is for another record: node revoked"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, dir := newTestFederation(t, "test"), t.TempDir()
				s := newPublisher().open(p, "c1", "c2", "c3")
				stranger := newPublisher().open(newTestFederation(t, "test"), "c1", "c2", "c3")
				old, good, bad := nodetest.Model(t, "toy", 1), nodetest.Model(t, "toy", 2),
					nodetest.Model(t, "toy", 3)
				n := p.follower(s, dir, "c1")
				s.add(t, old, 1)
				n.follow(t.Context(), ref("toy", 1))
				_ = n.Close()

				s.add(t, good, 2)
				liar := s.service()
				honest := liar.release
				liar.release = func(*choirv1.ReleaseRequest) (*choirv1.Release, error) {
					lie := &audit.Released{Model: "toy", Version: 2, Job: "job",
						Variants: []audit.Variant{s.addAs(t, bad, "float32")}}
					answer := s.answer(lie)
					answer.Proof = c.lie(s, lie, stranger)
					return answer, nil
				}
				p.serve("c1", s.coordinators["c1"], p.root, liar)
				n = p.follower(s, dir, "c1")
				n.loadReleases()
				for range 3 {
					if n.follow(t.Context(), ref("toy", 2)) {
						t.Error("a lie is settled")
					}
				}
				serves(t, n, old, 1)
				if p.log.count("level=WARN", "a coordinator did not prove that the release was committed",
					"address=c1", c.say) != 1 ||
					p.log.count("level=WARN", "release refused; the old one stays in use", c.say) != 1 {
					t.Errorf("log: %s", p.log)
				}
				n.client.setAddresses([]*choirv1.UploadAddress{{Address: "c1"}, {Address: "c2"}})
				if !n.follow(t.Context(), ref("toy", 2)) {
					t.Error("the honest coordinator is not asked")
				}
				serves(t, n, good, 2)

				liar.release = honest // with an old release, as it was committed
				s.add(t, old, 1)
				if n.follow(t.Context(), ref("toy", 1)) ||
					p.log.count("version 2 is known here, but a coordinator offers an older one") == 0 {
					t.Errorf("an older release is taken: %s", p.log)
				}
				serves(t, n, good, 2)
			})
		})
	}
}

// Without a roster a node cannot verify a release, so it refuses it. With a roster it accepts it.
func TestReleaseWaitsForTheRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s := newTestFederation(t, "test"), newPublisher()
		s.add(t, nodetest.Model(t, "toy", 1), 1)
		n := p.follower(s, t.TempDir(), "c1")
		s.open(p, "c1")
		if n.follow(t.Context(), ref("toy", 1)) ||
			p.log.count("level=WARN", "there is no roster yet") == 0 {
			t.Errorf("log: %s", p.log)
		}
		n.updateRoster(context.Background(), &choirv1.PollReply{Roster: rosterOf(1, s.coordinators, "c1")})
		if !n.follow(t.Context(), ref("toy", 1)) {
			t.Errorf("log: %s", p.log)
		}
		serves(t, n, nodetest.Model(t, "toy", 1), 1)
	})
}

func TestReleaseThatCannotBeKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dir, s := newTestFederation(t, "test"), t.TempDir(), newPublisher()
		s.open(p, "c1")
		n := p.follower(s, dir, "c1")
		s.add(t, nodetest.Model(t, "toy", 1), 1)
		if err := os.MkdirAll(filepath.Join(n.releasePath("toy"), "in the way"), 0o700); err != nil {
			t.Fatal(err)
		}
		if n.follow(t.Context(), ref("toy", 1)) || len(n.server.InUse()) != 0 {
			t.Error("a release that is not kept is served")
		}
		if p.log.count("level=WARN", "release refused", n.releasePath("toy")) != 1 {
			t.Errorf("log: %s", p.log)
		}
	})
}

// Whatever a coordinator replies at once, the node does not spin or stop, and still does good
// tasks.
func TestRunSurvivesBadReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		s := newPublisher().service()
		cred := p.coordinator("c1", s)
		polls, sent := 0, 0
		good := p.statisticsTask(cred, "c1")
		replies := []func() *choirv1.PollReply{
			func() *choirv1.PollReply { return &choirv1.PollReply{} },
			func() *choirv1.PollReply { return &choirv1.PollReply{Task: &choirv1.Task{}} },
			func() *choirv1.PollReply {
				return &choirv1.PollReply{Task: &choirv1.Task{Key: good.Key, Job: &choirv1.JobSpec{}}}
			},
			func() *choirv1.PollReply {
				bad := p.statisticsTask(cred, "c1")
				bad.Job.WeightCap = -1
				return &choirv1.PollReply{Task: bad}
			},
			func() *choirv1.PollReply {
				bad := p.statisticsTask(cred, "c1")
				bad.Keys[0].Signature[0] ^= 1
				return &choirv1.PollReply{Task: bad}
			},
			func() *choirv1.PollReply { return &choirv1.PollReply{ComeBackMs: 1 << 60, Head: []byte("x")} },
			func() *choirv1.PollReply {
				return &choirv1.PollReply{Addresses: []*choirv1.UploadAddress{{Address: "nowhere"}}}
			},
		}
		s.poll = func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply, error) {
			if polls++; polls%len(replies) == 0 {
				return &choirv1.PollReply{Task: good}, nil
			}
			return replies[polls%len(replies)](), nil
		}
		s.upload = func(stream choirv1.Nodes_UploadServer) error {
			h, _, err := drain(stream)
			if err != nil {
				return err
			}
			sent++
			return stream.Send(answerWith(signedReceipt(cred, "c1",
				receiptFor(header("node-01"), [32]byte(h.Update)))))
		}
		n := p.node(dir, nil, "c1")
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		if err := n.Run(ctx); err != nil {
			t.Fatal(err)
		}
		if polls < 50 || polls > 5*60*20 {
			t.Errorf("%d polls in five minutes", polls)
		}
		if sent < 5 {
			t.Errorf("%d good tasks were done", sent)
		}
		for _, text := range []string{"from cluster", "weight_cap is -1", "epoch key of c1"} {
			if p.log.count("level=WARN", "task not done", text) == 0 {
				t.Errorf("the log does not say %q", text)
			}
		}
		if names, err := n.spool.names(); len(names) != 0 || err != nil {
			t.Errorf("%q are left in the spool, %v", names, err)
		}
	})
}
