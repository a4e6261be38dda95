package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/privacy/seal"
)

// restores returns a Restored record, signed by the root key, in which a new coordinator restores
// the given backup.
func (f *federation) restores(number uint64, backup []Record, name string, at time.Time) *Restored {
	f.keys[name] = f.key()
	chain, err := f.root.Certify(seal.RoleCoordinator, name,
		f.keys[name].Public().(ed25519.PublicKey), at, month)
	if err != nil {
		f.t.Fatal(err)
	}
	issuer, err := f.root.CertifyIssuer(name, f.key().Public().(ed25519.PublicKey), at, month)
	if err != nil {
		f.t.Fatal(err)
	}
	f.chains[name] = chain
	r := &Restored{Cluster: "shop", Number: number, Records: uint64(len(backup)),
		Root: NewLog(encoded(backup)).Root(), Coordinator: Coordinator{name, name + ":1", chain},
		Issuer: issuer, TimeMS: at.UnixMilli()}
	r.Signature = f.root.SignRestoration(r.Message())
	return r
}

// kept returns a log head as a node with the given roster stores it.
func (f *federation) kept(records []Record, roster Roster, signers ...string) KeptHead {
	return KeptHead{f.head(encoded(records), signers...), roster, noon.UnixMilli()}
}

// withTokens returns the records with one token record appended for each name.
func withTokens(records []Record, names ...string) []Record {
	records = slices.Clone(records)
	for _, name := range names {
		records = append(records, &TokenCreated{name, "node", 1, 0})
	}
	return records
}

func TestSince(t *testing.T) {
	f, stranger := found(t, 1, "a", "b", "c"), found(t, 2, "a", "b", "c")
	founders := Roster{Cluster: "shop", Version: 1, Coordinators: f.genesis.Coordinators}
	base := withTokens(f.story()[:4], "1") // 5 records
	one, other := withTokens(base, "x", "y"), withTokens(base, "z", "y", "w")
	restore := f.restores(1, base, "r", noon)
	after := append(slices.Clone(base), restore)
	late := append(slices.Clone(other[:6]), f.restores(1, other[:6], "s", noon))

	bundle := func(records []Record, signers ...string) []byte {
		return f.bundle(records, signers...).Encode()
	}
	head := func(k KeptHead) []byte { return KeptHeads{Newest: k}.Encode() }
	ofOne := f.kept(one, founders, "a", "b")
	alone := Roster{Cluster: "shop", Version: 9, Coordinators: founders.Coordinators[:1]}
	changed := ofOne
	changed.Head.Size--
	expired := ofOne
	expired.TimeMS = noon.Add(2 * month).UnixMilli()
	disguised := restore.Roster()
	disguised.Version = 1
	for name, c := range map[string]struct {
		bundle, older []byte
		// the verdict, first difference, restore number and lost records, or an error
		want string
	}{
		"the same":      {bundle(one), bundle(one), "extends - 0 0"},
		"longer":        {bundle(one), bundle(base), "extends - 0 0"},
		"swapped":       {bundle(base), bundle(one), "behind - 0 0"},
		"forked":        {bundle(other), bundle(one), "fork 5 0 0"},
		"a short fork":  {bundle(one), bundle(other), "fork 5 0 0"},
		"restored":      {bundle(after, "r"), bundle(one), "restored 5 1 2"},
		"nothing lost":  {bundle(after, "r"), bundle(base), "extends - 0 0"},
		"the lost side": {bundle(one), bundle(after, "r"), "behind 5 0 0"},

		"forked before a restore": {bundle(late, "s"), bundle(one), "fork 5 0 0"},
		"forked after a restore": {bundle(withTokens(after, "p"), "r"),
			bundle(withTokens(after, "q"), "r"), "fork 6 0 0"},
		"a minority's bundle": {bundle(other), bundle(one, "a"), "a majority is 2"},
		"a stranger's bundle": {bundle(one), stranger.bundle(stranger.story()).Encode(), "another federation"},

		"head, longer":   {bundle(withTokens(one, "v")), head(ofOne), "extends - 0 0"},
		"head, forked":   {bundle(other), head(ofOne), "fork - 0 0"},
		"head, newer":    {bundle(base), head(ofOne), "behind - 0 0"},
		"head, restored": {bundle(after, "r"), head(ofOne), "restored - 1 2"},

		"head, forked within the backup": {bundle(late, "s"), head(f.kept(one[:6], founders, "a", "b")),
			"fork - 0 0"},
		"head, forked after a restore": {bundle(withTokens(after, "p"), "r"),
			head(f.kept(withTokens(after, "q"), disguised, "r")), "fork - 0 0"},
		"head, of a later restore": {bundle(one), head(f.kept(after, restore.Roster(), "r")), "behind - 0 0"},
		"both heads of a fork": {bundle(one), KeptHeads{Newest: ofOne,
			Fork: []KeptHead{ofOne, f.kept(other[:7], founders, "b", "c")}}.Encode(),
			"extends - 0 0; fork - 0 0"},

		"a minority's head":   {bundle(other), head(f.kept(one, founders, "a")), "not validly signed"},
		"a roster of its own": {bundle(other), head(f.kept(one, alone, "a")), "not signed by a majority"},
		"a changed head":      {bundle(one), head(changed), "not validly signed"},
		"signed after expiry": {bundle(one), head(expired), "not validly signed"},
		"a stranger's head": {stranger.bundle(stranger.story()).Encode(), head(ofOne),
			"another federation"},
		"a head that is cut": {bundle(one), head(ofOne)[:200], "damaged or truncated"},
		"half a fork": {bundle(one), KeptHeads{Fork: []KeptHead{ofOne}}.Encode(),
			"1 from a fork"},
		"neither of the kinds": {bundle(one), []byte("all is well"), "neither an audit bundle nor"},
	} {
		all, err := Since(c.bundle, c.older)
		var got []string
		for _, x := range all {
			differs := "-"
			if x.Differs != nil {
				differs = fmt.Sprint(*x.Differs)
			}
			got = append(got, fmt.Sprint(x.Verdict, " ", differs, " ", x.Restore, " ", x.Lost))
		}
		if err != nil && !strings.Contains(err.Error(), c.want) ||
			err == nil && strings.Join(got, "; ") != c.want {
			t.Errorf("%s: %+v, %v; want %s", name, all, err, c.want)
		}
	}
}

// The older log head covers the dates in its own records, but no later date.
func TestSinceSaysThroughWhen(t *testing.T) {
	f := found(t, 1, "a")
	old := append(f.story(), &Dated{noon.AddDate(0, 0, 3).UnixMilli()})
	all, err := Since(f.bundle(append(slices.Clone(old), &Dated{noon.AddDate(0, 0, 9).UnixMilli()})).Encode(),
		f.bundle(old).Encode())
	if err != nil || all[0].Through != "2026-03-04" {
		t.Errorf("%+v, %v", all, err)
	}
}

func TestPrefixes(t *testing.T) {
	var log Log
	for i := range 20 {
		log = log.Append([]byte{byte(i)})
		h := Head{Size: log.Size(), Root: log.Root()}
		for size := uint64(1); size <= h.Size; size++ {
			p, err := log.ProvePrefix(size, h)
			if root, _ := log.RootAt(size); err != nil || p.Root != root || p.Verify(h) != nil {
				t.Fatalf("%d of %d: %v, %v", size, h.Size, err, p.Verify(h))
			}
			p.Root[0]++
			if p.Verify(h) == nil {
				t.Errorf("%d of %d: another root is proved", size, h.Size)
			}
		}
	}
	for _, size := range []uint64{0, 21, 1<<63 - 1, 1 << 63} {
		_, err := log.ProvePrefix(size, Head{Size: 20})
		if err == nil || (Prefix{Size: 1, Path: make([][32]byte, 70)}).Verify(Head{Size: size}) == nil {
			t.Errorf("size %d is accepted", size)
		}
	}
}

// No modification of a kept-heads file makes Since panic or report a fork.
func FuzzKeptHeads(f *testing.F) {
	fed := found(f, 1, "a", "b", "c")
	// Omit the epoch keys, which would differ between the fuzzer's processes.
	story := withTokens(fed.story()[:1], "1", "2", "3", "4", "5")
	bundle := fed.bundle(story).Encode()
	k := fed.kept(story[:5], Roster{Cluster: "shop", Coordinators: fed.genesis.Coordinators}, "a", "b")
	f.Add(encode(&KeptHeads{Newest: k, Root: "r", Proves: true, Fork: []KeptHead{k, k}}))
	f.Add(encode(&KeptHeads{Newest: k, Lost: []KeptHead{k}}))
	f.Fuzz(func(t *testing.T, body []byte) {
		file := append([]byte(keptMagic), body...)
		sum := sha256.Sum256(file)
		file = append(file, sum[:]...)
		if kept, err := DecodeKeptHeads(file); err == nil && !bytes.Equal(kept.Encode(), file) {
			t.Error("a second encoding is accepted")
		}
		all, _ := Since(bundle, file)
		for _, c := range all {
			if c.Verdict == VerdictFork || c.Records != 5 {
				t.Errorf("%+v", c)
			}
		}
	})
}
