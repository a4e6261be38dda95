package releases

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// serves fails the test unless the node serves m as the given version.
func serves(t testing.TB, n *testNode, m *model.Model, version uint64) {
	t.Helper()
	_, id := nodetest.Encode(t, m)
	want := inference.ModelInUse{Name: m.Name, Version: version, Variant: m.Variant,
		Digest: hex.EncodeToString(id[:])}
	if got := n.Server.InUse(); !slices.Contains(got, want) || n.Versions()[m.Name] != version {
		t.Errorf("serves %+v, holds %v, want %+v", got, n.Versions(), want)
	}
}

func TestReleasesAreServedAndKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir, s := newTestFederation(t, "test"), t.TempDir(), fedtest.NewPublisher()
		s.Open(p.Federation, "c1")
		n := p.follower(s, dir, "c1")
		var told []string
		n.Released = func(model string, _ uint64, variant string) {
			told = append(told,
				model+" "+variant)
		}
		first, second, other := nodetest.Model(t, "toy", 1), nodetest.Model(t, "toy", 2),
			nodetest.Model(t, "../other", 3)
		for _, x := range []struct {
			m       *model.Model
			version uint64
		}{{first, 1}, {other, 9}, {second, 2}} {
			s.Add(t, x.m, x.version)
			if !n.Apply(t.Context(), fedtest.Ref(x.m.Name, x.version)) {
				t.Fatalf("not taken: %s", p.Log)
			}
			serves(t, n, x.m, x.version)
		}
		serves(t, n, other, 9) // a release of one model does not affect other models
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
		n.LoadSaved()
		serves(t, n, second, 2)
		serves(t, n, other, 9)
		_ = n.Close()

		n = p.follower(s, dir, "nowhere")
		fedtest.FlipBit(t, n.releasePath("toy"))
		if err := os.Rename(n.releasePath("../other"), n.releasePath("another")); err != nil {
			t.Fatal(err)
		}
		nodetest.WriteFile(t, n.releasePath("short"), []byte("x"))
		n.LoadSaved()
		if len(n.Server.InUse()) != 0 || len(n.Versions()) != 0 {
			t.Errorf("damaged releases are served: %v", n.Versions())
		}
		if p.Log.Count("level=WARN", "cannot use the saved release", "the file is damaged") != 2 ||
			p.Log.Count("cannot use the saved release", `of model \"../other\"`) != 1 {
			t.Errorf("log: %s", p.Log)
		}
	})
}

// A release with the same model file as the one being served needs no download.
func TestAReleaseOfTheSameModelIsNotFetched(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := newTestFederation(t, "test"), fedtest.NewPublisher()
		s.Open(p.Federation, "c1")
		n := p.follower(s, t.TempDir(), "c1")
		m := nodetest.Model(t, "toy", 1)
		s.Add(t, m, 1)
		n.Apply(t.Context(), fedtest.Ref("toy", 1))
		s.Add(t, m, 2)
		clear(s.Blobs)
		if !n.Apply(t.Context(), fedtest.Ref("toy", 2)) {
			t.Fatalf("not taken: %s", p.Log)
		}
		serves(t, n, m, 2)
	})
}

// If the configured variant changes, the node stops using the old one and fetches the new one.
func TestAnotherVariantIsFetchedFromScratch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir, s := newTestFederation(t, "test"), t.TempDir(), fedtest.NewPublisher()
		s.Open(p.Federation, "c1")
		s.Add(t, nodetest.Model(t, "toy", 1), 1)
		n := p.follower(s, dir, "c1")
		n.Apply(t.Context(), fedtest.Ref("toy", 1))
		_ = n.Close()
		n = p.follower(s, dir, "c1")
		n.Variant = "int8"
		n.LoadSaved()
		if len(n.Versions()) != 0 {
			t.Errorf("holds %v", n.Versions())
		}
		s.Add(t, fedtest.Quantised(t), 1)
		n.Apply(t.Context(), fedtest.Ref("toy", 1))
		serves(t, n, fedtest.Quantised(t), 1)
	})
}

// If a release lacks the configured variant, the node serves int8, or float32 if int8 was withheld.
// It logs this once, and still serves that variant after a restart without coordinators.
func TestALackingVariantIsReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir, s := newTestFederation(t, "test"), t.TempDir(), fedtest.NewPublisher()
		s.Open(p.Federation, "c1")
		start := func(variant, address string) *testNode {
			n := p.follower(s, dir, address)
			n.Variant = variant
			n.LoadSaved()
			return n
		}
		n := start("pruned-int8", "c1")
		whole, small := nodetest.Model(t, "toy", 1), fedtest.Quantised(t)
		for version, want := range []*model.Model{small, whole, small} {
			rel := s.Add(t, whole, uint64(version+1))
			rel.Variants = append(rel.Variants, s.AddAs(t, small, "int8"))
			rel.Variants[1].Published = want == small
			n.Apply(t.Context(), fedtest.Ref("toy", rel.Version))
			serves(t, n, want, rel.Version)
			if p.Log.Count("level=WARN", "the configured variant was not published",
				fmt.Sprintf("version=%d variant=pruned-int8 instead=%s", rel.Version, want.Variant)) != 1 {
				t.Errorf("release %d: %s", rel.Version, p.Log)
			}
		}
		_ = n.Close()
		n = start("pruned-int8", "nowhere")
		serves(t, n, small, 3)
		_ = n.Close()
		n = start("float32", "nowhere")
		if len(n.Versions()) != 0 {
			t.Errorf("another variant is configured, and the node still holds %v", n.Versions())
		}
	})
}

// A bad release never replaces the one in use, in memory or on disk. The node retries a release
// after a temporary failure, but not after a permanent one.
func TestBadReleasesLeaveTheOldOne(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	good := nodetest.Model(t, "toy", 2)
	for name, c := range map[string]struct {
		change func(s *fedtest.Publisher, rel *audit.Released)
		say    string
		final  bool
	}{
		"another blob": {func(s *fedtest.Publisher, rel *audit.Released) {
			body, _ := nodetest.Encode(t, nodetest.Model(t, "toy", 3))
			s.Blobs[string(rel.Variants[0].Blob[:])] = body
		}, "a different blob from the one requested", false},
		"a flipped bit": {func(s *fedtest.Publisher, rel *audit.Released) {
			s.Blobs[string(rel.Variants[0].Blob[:])][900] ^= 1
		}, "a different blob from the one requested", false},
		"no blob": {func(s *fedtest.Publisher, rel *audit.Released) { clear(s.Blobs) }, "no such blob",
			false},
		"no release": {func(s *fedtest.Publisher, rel *audit.Released) { clear(s.Releases) },
			"no such release",
			false},
		"another version": {func(s *fedtest.Publisher, rel *audit.Released) { rel.Version = 8 },
			"the proof is for another record of the audit log (released)", false},
		"another model": {func(s *fedtest.Publisher, rel *audit.Released) { rel.Model = "tay" },
			"the proof is for another record of the audit log (released)", false},
		"withheld": {func(s *fedtest.Publisher, rel *audit.Released) {
			rel.Variants[0].Published, rel.Variants[0].Reason = false, "AUC fell"
		}, "not published: AUC fell", true},
		"no variants": {func(s *fedtest.Publisher, rel *audit.Released) { rel.Variants = nil },
			"no variant float32", true},
		"other variants": {func(s *fedtest.Publisher,
			rel *audit.Released) {
			rel.Variants[0].Name = "student"
		},
			"no variant float32", true},
		"file of another": {func(s *fedtest.Publisher, rel *audit.Released) {
			rel.Variants[0] = s.AddAs(t,
				nodetest.Model(t, "tay", 1), "float32")
		}, `contains variant float32 of model \"tay\"`, true},
		"file of int8": {func(s *fedtest.Publisher, rel *audit.Released) {
			rel.Variants[0] = s.AddAs(t,
				fedtest.Quantised(t), "float32")
		}, `contains variant int8 of model \"toy\"`, true},
		"answers no numbers": {func(s *fedtest.Publisher, rel *audit.Released) {
			rel.Variants[0] = s.AddAs(t, nodetest.OverflowingModel(t), "float32")
		}, "self-test failed: the model predicts NaN or infinite values", true},
		"another label": {func(s *fedtest.Publisher, rel *audit.Released) {
			schema := nodetest.Schema(t)
			schema.LabelColumn().Name = "other"
			schema.Label = "other"
			rel.Variants[0] = s.AddAs(t, nodetest.ModelOf(t, schema, "toy", 1), "float32")
		}, "the release predicts other (boolean), but version 1 predicts", true},
		"file that is none": {func(s *fedtest.Publisher,
			rel *audit.Released) {
			rel.Variants[0] = s.AddFile([]byte("no model"))
		}, "release rejected",
			true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, dir, s := newTestFederation(t, "test"), t.TempDir(), fedtest.NewPublisher()
				s.Open(p.Federation, "c1")
				n := p.follower(s, dir, "c1")
				old := nodetest.Model(t, "toy", 1)
				s.Add(t, old, 1)
				n.Apply(t.Context(), fedtest.Ref("toy", 1))
				kept, err := os.ReadFile(n.releasePath("toy"))
				if err != nil {
					t.Fatal(err)
				}
				c.change(s, s.Add(t, good, 2))
				start := time.Now()
				if n.Apply(t.Context(), fedtest.Ref("toy", 2)) != c.final {
					t.Errorf("settled is not %v", c.final)
				}
				if took := time.Since(start); took > transport.FetchTimeout+time.Second {
					t.Errorf("it took %v", took)
				}
				if p.Log.Count("level=WARN", c.say) == 0 {
					t.Errorf("the log does not say %q: %s", c.say, p.Log)
				}
				if version, _ := n.Server.Version("toy"); version != 1 ||
					(n.Versions()["toy"] == 2) != c.final {
					t.Errorf("serves version %d, holds %v", version, n.Versions())
				}
				if now, err := os.ReadFile(n.releasePath("toy")); string(now) != string(kept) {
					t.Errorf("the kept file changed, %v", err)
				}
				s.Add(t, good, 3)
				n.Apply(t.Context(), fedtest.Ref("toy", 3))
				serves(t, n, good, 3)
			})
		})
	}
}

// If one of three coordinators sends a forged release, the node reports it once and keeps the old
// release until it reaches an honest coordinator.
func TestALyingCoordinatorReleasesNothing(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for name, c := range map[string]struct {
		// lie returns the proof that is sent with the forged release.
		lie func(s *fedtest.Publisher, false *audit.Released, stranger *fedtest.Publisher) []byte
		say string
	}{
		"no proof": {func(*fedtest.Publisher, *audit.Released, *fedtest.Publisher) []byte { return nil },
			"there is no proof"},
		"nonsense": {func(*fedtest.Publisher, *audit.Released,
			*fedtest.Publisher) []byte {
			return []byte("x")
		},
			"decode proof"},
		"signs alone": {func(s *fedtest.Publisher, f *audit.Released,
			_ *fedtest.Publisher) []byte {
			return s.Prove(f, "c1").Encode()
		},
			"1 of 3 coordinators signed, but a majority is 2"},
		"signs as others": {func(s *fedtest.Publisher, f *audit.Released, _ *fedtest.Publisher) []byte {
			p := s.Prove(f)
			for i := range p.Head.Signatures {
				p.Head.Signatures[i].Signature = p.Head.Signatures[0].Signature
			}
			return p.Encode()
		}, "signature of c2: signature is invalid"},
		"has friends elsewhere": {func(_ *fedtest.Publisher, f *audit.Released,
			stranger *fedtest.Publisher) []byte {
			return stranger.Prove(f).Encode()
		}, "0 of 3 coordinators signed"},
		"under the true head": {func(s *fedtest.Publisher, f *audit.Released,
			_ *fedtest.Publisher) []byte {
			p := s.Prove(s.Releases["toy"])
			p.Record = audit.Encode(f)
			return p.Encode()
		}, "is not in the log of"},
		"the proof of another model": {func(s *fedtest.Publisher, f *audit.Released,
			_ *fedtest.Publisher) []byte {
			f.Model = "tay"
			return s.Prove(f).Encode()
		}, "the proof is for another record of the audit log (released)"},
		"the proof of another version": {func(s *fedtest.Publisher, f *audit.Released,
			_ *fedtest.Publisher) []byte {
			f.Version = 1
			return s.Prove(f).Encode()
		}, "the proof is for another record of the audit log (released)"},
		"the proof of something else": {func(s *fedtest.Publisher, _ *audit.Released,
			_ *fedtest.Publisher) []byte {
			return s.Prove(&audit.NodeRevoked{Node: "x"}).Encode()
		}, "the proof is for another record of the audit log (node revoked)"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, dir := newTestFederation(t, "test"), t.TempDir()
				s := fedtest.NewPublisher().Open(p.Federation, "c1", "c2", "c3")
				stranger := fedtest.NewPublisher().Open(newTestFederation(t, "test").Federation, "c1", "c2",
					"c3")
				old, good, bad := nodetest.Model(t, "toy", 1), nodetest.Model(t, "toy", 2),
					nodetest.Model(t, "toy", 3)
				n := p.follower(s, dir, "c1")
				s.Add(t, old, 1)
				n.Apply(t.Context(), fedtest.Ref("toy", 1))
				_ = n.Close()

				s.Add(t, good, 2)
				liar := s.Service()
				honest := liar.OnRelease
				liar.OnRelease = func(*choirv1.ReleaseRequest) (*choirv1.Release, error) {
					lie := &audit.Released{Model: "toy", Version: 2, Job: "job",
						Variants: []audit.Variant{s.AddAs(t, bad, "float32")}}
					answer := s.ReleaseReply(lie)
					answer.Proof = c.lie(s, lie, stranger)
					return answer, nil
				}
				p.Serve("c1", s.Coordinators["c1"], p.Root, liar)
				n = p.follower(s, dir, "c1")
				n.LoadSaved()
				for range 3 {
					if n.Apply(t.Context(), fedtest.Ref("toy", 2)) {
						t.Error("a lie is settled")
					}
				}
				serves(t, n, old, 1)
				if p.Log.Count("level=WARN", "a coordinator did not prove that the release was committed",
					"address=c1", c.say) != 1 ||
					p.Log.Count("level=WARN", "release rejected; the previous release stays in use", c.say) != 1 {
					t.Errorf("log: %s", p.Log)
				}
				n.Client.PreferAdvised([]*choirv1.UploadAddress{{Address: "c1"}, {Address: "c2"}})
				if !n.Apply(t.Context(), fedtest.Ref("toy", 2)) {
					t.Error("the honest coordinator is not asked")
				}
				serves(t, n, good, 2)

				liar.OnRelease = honest // now it offers a genuine but old release
				s.Add(t, old, 1)
				if n.Apply(t.Context(), fedtest.Ref("toy", 1)) ||
					p.Log.Count("a coordinator offered an outdated release; expected a version newer "+
						"than 2,") == 0 {
					t.Errorf("an older release is taken: %s", p.Log)
				}
				serves(t, n, good, 2)
			})
		})
	}
}

// A node cannot verify a release without a roster, so it rejects the release until it has one.
func TestReleaseWaitsForTheRoster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := newTestFederation(t, "test"), fedtest.NewPublisher()
		s.Add(t, nodetest.Model(t, "toy", 1), 1)
		n := p.follower(s, t.TempDir(), "c1")
		s.Open(p.Federation, "c1")
		if n.Apply(t.Context(), fedtest.Ref("toy", 1)) ||
			p.Log.Count("level=WARN", "the node has no roster yet") == 0 {
			t.Errorf("log: %s", p.Log)
		}
		n.takeRoster(s)
		if !n.Apply(t.Context(), fedtest.Ref("toy", 1)) {
			t.Errorf("log: %s", p.Log)
		}
		serves(t, n, nodetest.Model(t, "toy", 1), 1)
	})
}

func TestReleaseThatCannotBeKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir, s := newTestFederation(t, "test"), t.TempDir(), fedtest.NewPublisher()
		s.Open(p.Federation, "c1")
		n := p.follower(s, dir, "c1")
		s.Add(t, nodetest.Model(t, "toy", 1), 1)
		if err := os.MkdirAll(filepath.Join(n.releasePath("toy"), "in the way"), 0o700); err != nil {
			t.Fatal(err)
		}
		if n.Apply(t.Context(), fedtest.Ref("toy", 1)) || len(n.Server.InUse()) != 0 {
			t.Error("a release that is not kept is served")
		}
		if p.Log.Count("level=WARN", "release rejected", n.releasePath("toy")) != 1 {
			t.Errorf("log: %s", p.Log)
		}
	})
}
