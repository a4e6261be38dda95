package witness

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// rig is a witness, and three mock coordinators that sign whatever log a test gives them.
type rig struct {
	*Witness
	t        testing.TB
	dir      string
	random   *rand.ChaCha8
	root     *seal.Root
	keys     map[string]ed25519.PrivateKey
	roster   audit.Roster
	log      audit.Log
	restored *audit.Restored
	tamper   func(*choirv1.ProveHeadReply)
	asked    int
	bytes    int // size of the last reply
}

func must[T any](x T, err error) T {
	if err != nil {
		panic(err)
	}
	return x
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, dir: t.TempDir(), random: rand.NewChaCha8([32]byte{1}),
		keys: map[string]ed25519.PrivateKey{}, tamper: func(*choirv1.ProveHeadReply) {}}
	r.root = must(seal.NewRoot("shop", time.Now(), r.random))
	r.roster = audit.Roster{Cluster: "shop", Version: 1,
		Coordinators: []audit.Coordinator{r.certify("a"), r.certify("b"), r.certify("c")}}
	r.restart()
	return r
}

func (r *rig) certify(name string) audit.Coordinator {
	r.keys[name] = must(seal.NewKey(r.random))
	return audit.Coordinator{Name: name, Chain: must(r.root.Certify(seal.RoleCoordinator, name,
		r.keys[name].Public().(ed25519.PublicKey), time.Now(), 1000*time.Hour))}
}

func (r *rig) restart() {
	r.Witness = &Witness{Log: slog.New(slog.DiscardHandler), Now: time.Now, ProveHead: r.ask,
		Roots:  func() seal.Lineage { return seal.LineageFrom(r.root.Certificate()) },
		Roster: func() (audit.Roster, bool) { return r.roster, true }}
	if err := r.Open(r.dir); err != nil {
		r.t.Fatal(err)
	}
}

// tell gives the coordinators a log with one record for each letter, and returns its signed head.
func (r *rig) tell(history string) audit.Head {
	var b audit.Builder
	for _, letter := range []byte(history) {
		b.Add([]byte{letter})
	}
	r.log = b.Log()
	return r.head()
}

func (r *rig) head() audit.Head {
	h := audit.Head{Cluster: "shop", Size: r.log.Size(), Root: r.log.Root()}
	for _, c := range r.roster.Coordinators[:len(r.roster.Coordinators)/2+1] {
		h.Signatures = append(h.Signatures, audit.Signature{Signer: c.Name,
			Signature: seal.Sign(r.keys[c.Name], audit.DomainHead, h.Message())})
	}
	return h
}

// restore simulates restoring the federation from a backup on a new coordinator, authorised by the
// given root.
func (r *rig) restore(by *seal.Root, backup string) {
	h := r.tell(backup)
	issues := must(seal.NewKey(r.random)).Public().(ed25519.PublicKey)
	r.restored = &audit.Restored{Cluster: "shop", Number: 1, Records: h.Size, Root: h.Root,
		Coordinator: r.certify("r"), TimeMS: time.Now().UnixMilli(),
		Issuer: must(r.root.CertifyIssuer("r", issues, time.Now(), time.Hour))}
	r.restored.Signature = by.SignRestoration(r.restored.Message())
	r.roster = r.restored.Roster()
}

func (r *rig) ask(
	_ context.Context, req *choirv1.ProveHeadRequest, take func(*choirv1.ProveHeadReply) error,
) error {
	r.asked++
	h, sizes := r.head(), req.Sizes
	reply := &choirv1.ProveHeadReply{Head: h.Encode()}
	if r.restored != nil { // sent even if the node already has it
		reply.Restored, sizes = audit.Encode(r.restored), append(sizes, r.restored.Records)
	}
	for _, size := range sizes {
		if p, err := r.log.ProvePrefix(size, h); err == nil {
			prefix := &choirv1.LogPrefix{Size: size, Root: p.Root[:]}
			for _, hash := range p.Path {
				prefix.Path = append(prefix.Path, hash[:])
			}
			reply.Prefixes = append(reply.Prefixes, prefix)
		}
	}
	r.tamper(reply)
	r.bytes = proto.Size(reply)
	return take(reply)
}

// admit offers a log head to the witness. It checks the error and the witness's resulting state,
// both immediately and after a restart.
func (r *rig) admit(h audit.Head, want error, records uint64, forked bool) {
	r.t.Helper()
	err := r.Admit(context.Background(), h)
	r.restart()
	if !errors.Is(err, want) && (want != errAny || err == nil) ||
		r.Records() != records || (r.Fork() != "") != forked {
		r.t.Fatalf("%v, %d records, fork %q; want %v, %d, %v", err, r.Records(), r.Fork(), want, records,
			forked)
	}
}

var errAny = errors.New("some error")

func TestHeadsMustExtendEachOther(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	old := r.tell("ab")
	r.admit(r.tell("abc"), nil, 3, false)
	r.admit(r.tell("abcde"), nil, 5, false)
	r.admit(old, nil, 5, false)
	r.admit(r.head(), nil, 5, false)
	if r.asked != 2 {
		t.Errorf("%d requests; the first head and a known one need none", r.asked)
	}
	r.admit(r.tell("abcd"), errBehind, 5, false) // a lagging coordinator
	r.admit(r.tell("abXdef"), errFork, 5, true)
	fork := must(Read(r.dir)).Fork
	if len(fork) != 2 || fork[0].Head.Size != 5 || fork[1].Head.Size != 6 ||
		errors.Join(fork[0].Verify(r.root.Certificate()), fork[1].Verify(r.root.Certificate())) != nil {
		t.Errorf("evidence: %+v", fork)
	}
	r.admit(r.tell("abXdefg"), errFork, 5, true)
	// the original history continues, and the evidence of the fork is kept
	r.admit(r.tell("abcdef"), nil, 6, true)

	// how the node owner resets the witness
	if err := sealedfile.MirroredIn(r.dir, File, nil).Remove(); err != nil {
		t.Fatal(err)
	}
	r.restart()
	r.admit(r.tell("abXdefg"), nil, 7, false)
}

func TestForksOfEveryLength(t *testing.T) {
	t.Parallel()
	for history, want := range map[string]error{"aX": errOtherHistory, "abX": errOtherHistory,
		"abXd": errOtherHistory, "abcX": errOtherHistory, "abXdef": errBehind} {
		r := newRig(t)
		r.admit(r.tell("abc"), nil, 3, false)
		other := r.tell(history)
		r.tell("abcde") // the proof comes from an honest majority
		r.admit(other, want, 5, want == errOtherHistory)
	}
	r := newRig(t)
	r.admit(r.tell("abc"), nil, 3, false)
	r.admit(r.tell("abX"), errFork, 3, true)
}

func TestOneCoordinatorCannotFakeAFork(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.admit(r.tell("abc"), nil, 3, false)
	minority := r.tell("abXde")
	minority.Signatures = minority.Signatures[:1]
	r.admit(minority, errAny, 3, false)
	for _, r.tamper = range []func(*choirv1.ProveHeadReply){
		func(p *choirv1.ProveHeadReply) { p.Head = minority.Encode() },
		func(p *choirv1.ProveHeadReply) { p.Prefixes = nil },
		func(p *choirv1.ProveHeadReply) { p.Prefixes[0].Root[0]++ },
		func(p *choirv1.ProveHeadReply) { p.Prefixes[0].Root = nil },
		func(p *choirv1.ProveHeadReply) { p.Prefixes[0].Path = p.Prefixes[0].Path[1:] },
	} {
		r.admit(r.tell("abcde"), errAny, 3, false)
	}
}

func TestOnlyTheRootExcusesAFork(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		restore func(*rig)
		history string
		want    error
	}{
		"the root's restore": {func(r *rig) { r.restore(r.root, "ab") }, "abR", nil},
		"a roster's version": {func(r *rig) { r.roster.Version = audit.EntryOf(1) }, "abRst", errFork},
		"another backup":     {func(r *rig) { r.restore(r.root, "ab") }, "aXRst", errFork},
		"another root": {func(r *rig) {
			r.restore(must(seal.NewRoot("shop", time.Now(), r.random)), "ab")
		}, "abRst", errFork},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.admit(r.tell("abcd"), nil, 4, false)
			c.restore(r)
			if c.want != nil {
				r.admit(r.tell(c.history), c.want, 4, true)
				return
			}
			r.admit(r.tell(c.history), nil, 3, false)
			if lost := must(Read(r.dir)).Lost; len(lost) != 1 || lost[0].Head.Size != 4 {
				t.Errorf("kept from before the restore: %+v", lost)
			}
			r.admit(r.tell("abRs"), nil, 4, false)
			r.admit(r.tell("abRXy"), errFork, 4, true) // a restore justifies only one divergence
		})
	}
}

func TestARestoreEndsAFork(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.admit(r.tell("abc"), nil, 3, false)
	r.admit(r.tell("abXd"), errFork, 3, true)
	r.restore(r.root, "abc")
	r.admit(r.tell("abcR"), nil, 4, false)
	if len(must(Read(r.dir)).Lost) != 2 {
		t.Error("the evidence is gone")
	}
}

// An hour of polls while a long log grows needs only six small replies. An unchanged log needs
// none.
func TestPollsCostLittle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.tell(strings.Repeat("a", 10_000))
		go r.Run(t.Context())
		hour := func(grows bool) {
			for range 120 {
				if grows {
					r.log = r.log.Append([]byte("b"))
				}
				r.Notify(audit.Head{Size: r.log.Size(), Root: r.log.Root()}.Encode())
				synctest.Wait()
				time.Sleep(30 * time.Second)
			}
		}
		hour(true)
		if r.asked != 6 || r.bytes > 1000 {
			t.Errorf("%d requests, the last reply of %d bytes", r.asked, r.bytes)
		}
		hour(false)
		hour(false)
		if r.asked != 7 || r.Records() != r.log.Size() {
			t.Errorf("%d requests, and a head of %d of %d records", r.asked, r.Records(), r.log.Size())
		}
	})
}

func TestDamagedHeadsAreNamed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.admit(r.tell("abc"), nil, 3, false)
	for _, name := range []string{File, filepath.Join(sealedfile.SpareDir, File)} {
		if err := os.Truncate(filepath.Join(r.dir, name), 50); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // the loss is still reported after a new head is admitted
		again := newRig(t)
		if err := again.Open(r.dir); err != nil || again.Loss() == nil ||
			!strings.Contains(again.Loss().Text, "remove "+r.file.Paths()) {
			t.Fatal(err, again.Loss())
		}
		if err := again.Admit(t.Context(), again.tell("abc")); err != nil {
			t.Fatal(err)
		}
	}
}
