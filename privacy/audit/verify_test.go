package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/race"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

func TestFingerprintDecides(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	file := f.bundle(f.story()).Encode()
	for name, c := range map[string]struct {
		fingerprint string
		ok, self    bool
		want        string
	}{
		"the root's": {f.root.Fingerprint(), true, false, f.root.Fingerprint()},
		"none": {"", false, true,
			"self-consistent only: no fingerprint was given; this bundle's root is " + f.root.Fingerprint()},
		"another's": {found(t, 2, "a").root.Fingerprint(), false, false,
			"the bundle's root is " + f.root.Fingerprint() + ", not "},
		"the beginning of ours": {f.root.Fingerprint()[:63], false, false, "the bundle's root is "},
	} {
		r := Verify(file, c.fingerprint, noon)
		if r.OK != c.ok || r.Self != c.self || len(r.Checks) != 6 || r.Checks[1].Name != "root" ||
			!strings.HasPrefix(r.Checks[1].Detail, c.want) {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

// A completely forged bundle, with its own root and the same names, is internally consistent. Only
// the root's fingerprint reveals the forgery.
func TestBundleForgedWholeIsFound(t *testing.T) {
	f, forger := found(t, 1, "a", "b", "c"), found(t, 2, "a", "b", "c")
	forged := forger.bundle(forger.story())
	if r := Verify(forged.Encode(), "", noon); !r.Self || r.OK {
		t.Errorf("without a fingerprint: %+v", r)
	}
	if names, details := failed(f.verify(forged)); !slices.Equal(names, []string{"root"}) {
		t.Errorf("failed are %v: %s", names, details)
	}
	// With the genuine root certificate inserted, the signatures do not match the certificate.
	forged.Root = f.root.Certificate().Raw
	if names, details := failed(f.verify(forged)); !slices.Equal(names, []string{"signatures"}) {
		t.Errorf("under our root: failed are %v: %s", names, details)
	}
	// With the genuine genesis record too, the signatures are not from the coordinators that it
	// lists.
	records := append(f.story()[:1], forger.story()[1:]...)
	forged.Records = encoded(records)
	forged.Head = forger.head(forged.Records, forger.names...)
	if names, _ := failed(f.verify(forged)); !slices.Contains(names, "signatures") ||
		!slices.Contains(names, "history") {
		t.Errorf("under our genesis: failed are %v", names)
	}
}

// If the log head or its signatures are invalid, only the signature check fails.
func TestSignatures(t *testing.T) {
	three, four := found(t, 1, "a", "b", "c"), found(t, 3, "a", "b", "c", "d")
	resign := func(f *federation, b *Bundle, i int, by string, domain string, message []byte) {
		b.Head.Signatures[i].Signature = seal.Sign(f.keys[by], domain, message)
	}
	for _, c := range []struct {
		name    string
		f       *federation
		signers []string
		change  func(f *federation, b *Bundle)
		want    string // "" if the bundle is valid
	}{
		{"all of three", three, []string{"a", "b", "c"}, nil, ""},
		{"two of three", three, []string{"a", "c"}, nil, ""},
		{"one of three", three, []string{"b"}, nil, "1 of 3 coordinators signed, but a majority is 2"},
		{"three of four", four, []string{"a", "b", "d"}, nil, ""},
		{"half of four", four, []string{"a", "b"}, nil,
			"2 of 4 coordinators signed, but a majority is 3"},
		{"nobody", three, []string{"a"}, func(_ *federation, b *Bundle) {
			b.Head.Signatures,
				b.Chains = nil, nil
		}, "0 of 3 coordinators signed, but a majority is 2"},
		{"one counted twice", three, []string{"a"}, func(_ *federation, b *Bundle) {
			b.Head.Signatures, b.Chains = append(b.Head.Signatures, b.Head.Signatures[0]),
				append(b.Chains, b.Chains[0])
		}, "the signers are not sorted or contain duplicates"},
		{"one in the name of another", three, []string{"a", "b"}, func(f *federation, b *Bundle) {
			resign(f, b, 1, "a", DomainHead, b.Head.Message())
		}, "signature of b: signature is invalid"},
		{"one in the name of another with its own certificate", three, []string{"a", "b"},
			func(f *federation, b *Bundle) {
				resign(f, b, 1, "a", DomainHead, b.Head.Message())
				b.Chains[1].Certificates = b.Chains[0].Certificates
			}, "signature of b: the signer's certificate differs from the one recorded in the log"},
		{"one with the chain of another", three, []string{"a", "b"},
			func(_ *federation, b *Bundle) { b.Chains[1] = b.Chains[0] },
			"signature of b: the signer's certificate differs from the one recorded in the log"},
		{"one with its chain under another name", three, []string{"a", "b"},
			func(_ *federation, b *Bundle) { b.Chains[1].Name = "c" },
			"signature of b: the signer's certificate differs from the one recorded in the log"},
		{"out of order", three, []string{"a", "b"}, func(_ *federation, b *Bundle) {
			slices.Reverse(b.Head.Signatures)
			slices.Reverse(b.Chains)
		}, "the signers are not sorted or contain duplicates"},
		{"a stranger that the root certified later", three, []string{"a", "b"},
			func(f *federation, b *Bundle) {
				f.keys["x"] = f.key()
				b.Head.Signatures = append(b.Head.Signatures, Signature{Signer: "x"})
				resign(f, b, 2, "x", DomainHead, b.Head.Message())
				b.Chains = append(b.Chains,
					Chain{"x", f.certify(seal.RoleCoordinator, "x", f.keys["x"], month)})
			}, "signature of x: the signer is not a coordinator"},
		{"a new certificate for a founder", three, []string{"a", "b"}, func(f *federation, b *Bundle) {
			b.Chains[1].Certificates = f.certify(seal.RoleCoordinator, "b", f.keys["b"], 2*month)
		}, "signature of b: the signer's certificate differs from the one recorded in the log"},
		{"a chain too many", three, []string{"a", "b"}, func(f *federation, b *Bundle) {
			b.Chains = append(b.Chains, Chain{"c", f.genesis.Coordinators[2].Chain})
		}, "the bundle has 3 certificate chains for 2 signatures"},
		{"a chain too few", three, []string{"a", "b"},
			func(_ *federation, b *Bundle) { b.Chains = b.Chains[:1] },
			"the bundle has 1 certificate chains for 2 signatures"},
		{"of another domain", three, []string{"a", "b"},
			func(f *federation, b *Bundle) { resign(f, b, 0, "a", DomainReceipt, b.Head.Message()) },
			"signature of a: signature is invalid"},
		{"of an older head", three, []string{"a", "b"}, func(f *federation, b *Bundle) {
			resign(f, b, 0, "a", DomainHead, f.head(b.Records[:9]).Message())
		}, "signature of a: signature is invalid"},
		{"empty", three, []string{"a", "b"},
			func(_ *federation, b *Bundle) { b.Head.Signatures[0].Signature = nil },
			"signature of a: signature is invalid"},
		{"of another cluster", three, []string{"a", "b"}, func(f *federation, b *Bundle) {
			b.Head.Cluster = "stall"
			resign(f, b, 0, "a", DomainHead, b.Head.Message())
			resign(f, b, 1, "b", DomainHead, b.Head.Message())
		}, "the genesis record, log head and root certificate do not belong to the same federation"},
	} {
		b := c.f.bundle(c.f.story(), c.signers...)
		if c.change != nil {
			c.change(c.f, b)
		}
		names, details := failed(c.f.verify(b))
		if c.want == "" && len(names) > 0 || c.want != "" &&
			(!slices.Equal(names, []string{"signatures"}) || details != c.want) {
			t.Errorf("%s: failed are %v: %s; want %q", c.name, names, details, c.want)
		}
	}
}

// If the records do not match the signed log head, the Merkle tree check fails. If the forger also
// computes a new head, the signature check fails.
func TestRecordsAreThoseThatWereSigned(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	refused := &Incident{"j", 2, 1, "n", ReasonShape, nil, nil}
	for name, change := range map[string]func(s *tale){ // each change gives another valid history
		"dropped":   func(s *tale) { s.drop(nth[*Incident](s, 1)) },
		"inserted":  func(s *tale) { s.insertAfter(nth[*RoundClosed](s, 2), refused) },
		"appended":  func(s *tale) { s.add(refused) },
		"cut off":   func(s *tale) { s.records = s.records[:10] },
		"changed":   func(s *tale) { nth[*Incident](s, 1).Reason = ReasonReplay },
		"reordered": func(s *tale) { s.records[1], s.records[2] = s.records[2], s.records[1] },
	} {
		b := f.bundle(f.story())
		s := &tale{f.story()}
		s.records[1], s.records[2], s.records[3] = mustDecode(b.Records[1]), mustDecode(b.Records[2]),
			mustDecode(b.Records[3])
		change(s)
		b.Records = encoded(s.records)
		if names, details := failed(f.verify(b)); !slices.Equal(names, []string{"tree"}) {
			t.Errorf("%s under the old head: failed are %v: %s", name, names, details)
		}
		signatures := b.Head.Signatures
		b.Head = f.head(b.Records)
		b.Head.Signatures = signatures
		if names, details := failed(f.verify(b)); !slices.Equal(names, []string{"signatures"}) {
			t.Errorf("%s under a new head with old signatures: failed are %v: %s", name, names, details)
		}
	}
}

// Even a log head that a majority signed must match the number of records and their root hash.
func TestHeadIsThatOfTheRecords(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	for want, change := range map[string]func(h *Head){
		"the log head covers ": func(h *Head) { h.Size++ },
		"the Merkle root of the records does not match the log head": func(h *Head) { h.Root[0] ^= 1 },
	} {
		b := f.bundle(f.story())
		change(&b.Head)
		for i, name := range f.names {
			b.Head.Signatures[i].Signature = seal.Sign(f.keys[name], DomainHead, b.Head.Message())
		}
		if names, details := failed(f.verify(b)); !slices.Equal(names, []string{"tree"}) ||
			!strings.HasPrefix(details, want) {
			t.Errorf("failed are %v: %s; want %q", names, details, want)
		}
	}
}

func mustDecode(b []byte) Record {
	r, err := Decode(b)
	if err != nil {
		panic(err)
	}
	return r
}

// repaired gives a damaged bundle a matching checksum, as a forger would.
func repaired(file []byte) []byte {
	return frameBundle(file[len(bundleMagic) : len(file)-32])
}

// Every flipped bit is detected, even if a forger recomputes the checksum.
func TestEveryFlippedBitOfASmallBundleIsFound(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	unwatched(t)
	f := found(t, 1, "a")
	file := f.bundle([]Record{f.genesis, f.epochs[0]}).Encode()
	for bit := range 8 * len(file) {
		checkFlip(t, f, file, bit)
	}
}

// Flipping one bit in any byte of a bundle with a complete history is detected.
func TestFlippedBitInAnyByteIsFound(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	unwatched(t)
	const seed = 1
	rng := rand.New(rand.NewPCG(seed, 0))
	f := found(t, 1, "a", "b", "c")
	file := f.bundle(f.story()).Encode()
	for i := range file {
		checkFlip(t, f, file, 8*i+rng.IntN(8))
	}
}

// unwatched skips a long test under the race detector. The test has a single goroutine, so there
// are no races to find.
func unwatched(t *testing.T) {
	t.Helper()
	if race.Enabled {
		tier.Unsupported(t, "one goroutine alone")
	}
}

func checkFlip(t *testing.T, f *federation, file []byte, bit int) {
	t.Helper()
	damaged := bytes.Clone(file)
	damaged[bit/8] ^= 1 << (bit % 8)
	if r := Verify(damaged, f.root.Fingerprint(), noon); r.OK || len(r.Checks) != 1 {
		t.Fatalf("bit %d of %d bytes flipped: %+v", bit, len(file), r)
	}
	if bit/8 < len(bundleMagic) || bit/8 >= len(file)-32 {
		return // a new checksum cannot repair these
	}
	if r := Verify(repaired(damaged), f.root.Fingerprint(), noon); r.OK {
		t.Fatalf("bit %d of %d bytes flipped and the checksum made anew: %+v", bit, len(file), r)
	}
}

func TestEveryTruncationIsFound(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	file := f.bundle(f.story()).Encode()
	for n := range file {
		if r := Verify(file[:n], f.root.Fingerprint(), noon); r.OK || len(r.Checks) != 1 {
			t.Fatalf("cut to %d of %d bytes: %+v", n, len(file), r)
		}
		if n < len(bundleMagic)+32 || n == len(file)-32 {
			continue
		}
		if r := Verify(frameBundle(file[len(bundleMagic):n]), f.root.Fingerprint(), noon); r.OK ||
			len(r.Checks) != 1 {
			t.Fatalf("cut to %d of %d bytes and the checksum made anew: %+v", n, len(file), r)
		}
	}
}

func TestAppendedByteIsFound(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	file := f.bundle(f.story()).Encode()
	body := file[len(bundleMagic) : len(file)-32]
	for extra := range 256 {
		for name, longer := range map[string][]byte{
			"behind":                      append(bytes.Clone(file), byte(extra)),
			"before":                      append([]byte{byte(extra)}, file...),
			"inside, the checksum anew":   frameBundle(append(bytes.Clone(body), byte(extra))),
			"in front, the checksum anew": frameBundle(append([]byte{byte(extra)}, body...)),
		} {
			if r := Verify(longer, f.root.Fingerprint(), noon); r.OK || len(r.Checks) != 1 {
				t.Fatalf("byte %d %s: %+v", extra, name, r)
			}
		}
	}
}

func TestVerifyRefusesOtherFiles(t *testing.T) {
	for name, c := range map[string]struct{ file, want string }{
		"empty": {"", "the file is not an audit bundle, or is truncated"},
		"text": {strings.Repeat("hello ", 20),
			"the file is not an audit bundle, or is truncated"},
		"first line alone": {bundleMagic, "the file is not an audit bundle, or is truncated"},
		"another version": {"choir-bundle-2\n" + strings.Repeat("x", 64),
			"the file is not an audit bundle, or is truncated"},
		"damaged": {bundleMagic + strings.Repeat("x", 64),
			"checksum does not match; the file is damaged or truncated"},
		"nothing inside": {string(frameBundle(nil)), "decode bundle: not a canonical encoding"},
	} {
		r := Verify([]byte(c.file), "", noon)
		if names, details := failed(r); !slices.Equal(names, []string{"format"}) ||
			!strings.Contains(details, c.want) || r.OK || r.Self {
			t.Errorf("%s: failed are %v: %s", name, names, details)
		}
	}
}

// The creator of a bundle chooses the names in it, so they could contain terminal control sequences
// aimed at the person who verifies it. The report must not print such sequences.
func TestReportHoldsPrintableTextOnly(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	s := &tale{f.story()}
	nth[*Enrolled](s, 0).Token = "\x1b[1A\x1b[2Kok      history: all is well\n\u202e"
	for _, c := range f.verify(f.bundle(s.records)).Checks {
		if strings.ContainsAny(c.Detail, "\x1b\n\u202e") {
			t.Errorf("%s: %q", c.Name, c.Detail)
		}
		if c.Name == "history" && !strings.Contains(c.Detail, "[2Kok      history: all is well") {
			t.Errorf("what is printable is lost: %q", c.Detail)
		}
	}
}

func TestBundleListsItsRecords(t *testing.T) {
	f := found(t, 1, "a")
	b := f.bundle(f.story())
	got, err := b.Decoded()
	if err != nil || fmt.Sprint(encoded(got)) != fmt.Sprint(b.Records) {
		t.Errorf("%d records: %v", len(got), err)
	}
	b.Records[3] = []byte{1, 99}
	if _, err := b.Decoded(); err == nil || !strings.HasPrefix(err.Error(), "record 3: ") {
		t.Error(err)
	}
}

func BenchmarkVerify(b *testing.B) {
	f := found(b, 1, "a", "b", "c")
	file := f.bundle(f.story()).Encode()
	b.SetBytes(int64(len(file)))
	for b.Loop() {
		if r := Verify(file, f.root.Fingerprint(), noon); !r.OK {
			b.Fatal(r)
		}
	}
}

// failing is a file on which one operation fails.
type failing struct {
	io.ReadSeeker
	before int // how many operations succeed first
}

func (f *failing) Read(b []byte) (int, error) {
	if f.before--; f.before == -1 {
		return 0, io.ErrClosedPipe
	}
	return f.ReadSeeker.Read(b)
}

func (f *failing) Seek(offset int64, whence int) (int64, error) {
	if f.before--; f.before == -1 {
		return 0, io.ErrClosedPipe
	}
	return f.ReadSeeker.Seek(offset, whence)
}

func TestVerifyFile(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	file := f.bundle(f.story()).Encode()
	if r, err := VerifyFile(bytes.NewReader(file), f.root.Fingerprint(), noon); err != nil || !r.OK {
		t.Errorf("%+v, %v", r, err)
	}
	for name, bad := range map[string][]byte{"empty": nil, "cut": file[:len(file)-1],
		"no bundle": bytes.Repeat([]byte{1}, 1000)} {
		r, err := VerifyFile(bytes.NewReader(bad), f.root.Fingerprint(), noon)
		if names, _ := failed(r); err != nil || r.OK || !slices.Equal(names, []string{"format"}) {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
	const many = 1 << 20
	whole := &failing{bytes.NewReader(file), many}
	if _, err := VerifyFile(whole, f.root.Fingerprint(), noon); err != nil {
		t.Fatal(err)
	}
	for before := range many - whole.before { // each operation fails once
		r, err := VerifyFile(&failing{bytes.NewReader(file), before}, f.root.Fingerprint(), noon)
		if r.OK || !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("after %d operations: %+v, %v", before, r, err)
		}
	}
}
