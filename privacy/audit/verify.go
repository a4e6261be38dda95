package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"choir.example/privacy/seal"
)

// Report is the result of a verification. Its texts contain only printable characters, whatever is
// in the bundle.
type Report struct {
	OK bool // whether every check passed and the root matches the fingerprint
	// whether every check passed, but without a fingerprint to compare the root with: the bundle is
	// only self-consistent
	Self bool
	// whether the log has records that this program does not know, as a later release may write.
	// Nothing from there on was checked, so they may be forged, too.
	Newer   bool
	Cluster string
	Records int
	Rounds  int // closed rounds
	// the log's last date, at which the signers were judged. It is their own claim.
	AsOf     time.Time
	Checks   []Check
	Roots    []RootReport // the federation's roots, oldest first, according to the records
	Officers []string     // SHA-256 of the public keys of present officers
	// of the nodes that have paid for private jobs, by name; empty if the history is not valid
	Spending []Spending
	Delta    float64 // of Spending: that of the cap, or 1e-5
}

// Check is the result of one check.
type Check struct {
	Name   string
	OK     bool
	Detail string
}

// add adds a check, with the detail if it passed and the error if not.
func (r *Report) add(name string, err error, detail string) {
	if err != nil {
		detail = err.Error()
	}
	r.Checks = append(r.Checks, Check{Name: name, OK: err == nil, Detail: printable(detail)})
}

// printable replaces characters that could control a terminal, because names in a bundle come from
// its author.
func printable(s string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsPrint(c) {
			return c
		}
		return unicode.ReplacementChar
	}, s)
}

// Verify checks a bundle offline: certificates up to the root, the root against the fingerprint,
// the tree against the signed head, the signatures of a majority of the coordinators, and that the
// records tell a history that the rules allow. It trusts only the fingerprint. Without one it can
// only say that the bundle is consistent, and OK stays false. It makes all checks, unless the file
// is not a bundle.
//
// The fingerprint may be that of the founding root or of any later one. The records of rotations
// lead from each root to the next, which it certified, and the head is signed under the last one.
//
// Coordinators' certificates must have been valid at the time in the record that names them. Those
// of the signers must also be valid at the log's last date, so a bundle outlasts them. The signers
// chose that date: whoever gets a majority's keys, even expired ones, can sign another past. Only
// a head that was kept elsewhere rules that out; see Since. The time now decides nothing: the
// report only remarks on a date that lies after it.
func Verify(file []byte, fingerprint string, now time.Time) Report {
	var r Report
	b, err := DecodeBundle(file)
	r.add("format", err, "one canonical encoding, checksum matches")
	if err != nil {
		return r
	}
	r.Records = len(b.Records)
	h, err := replay(b.Records)
	r.Newer = errors.Is(err, errNewer)
	r.Rounds, r.Roots, r.Officers = h.closed, h.roots, h.countedOfficers()
	r.root(b, h, fingerprint)
	r.add("tree", checkTree(b), fmt.Sprintf("root of %d records is the head's", len(b.Records)))
	r.add("history", err, "each closed round follows from its accepted batches")
	if n := len(h.ledger.Accounts); n > 0 && err == nil {
		r.add("ledger", nil,
			fmt.Sprintf("prices cover the mechanisms, and no round passed a cap; private jobs: %d", n))
		r.spending(h)
	}
	if h.masked.groups > 0 && err == nil {
		r.add("masks", nil, h.masked.String())
	}
	r.signatures(b, h)
	r.AsOf = h.dates.latest
	if err == nil {
		r.add("date", h.dates.err, h.dates.describe(now))
	}
	holds := !slices.ContainsFunc(r.Checks, func(c Check) bool { return !c.OK })
	r.OK, r.Self = holds && fingerprint != "", holds && fingerprint == ""
	return r
}

// VerifyFile is Verify for a file. It detects a file that is not a bundle, or a damaged one, with
// little memory. The error is only for read errors.
func VerifyFile(file io.ReadSeeker, fingerprint string, now time.Time) (Report, error) {
	var r Report
	err := verifyChecksum(file)
	if errors.Is(err, errBundle) {
		r.add("format", err, "")
		return r, nil
	}
	if err != nil {
		return r, err
	}
	all, err := io.ReadAll(file)
	if err != nil {
		return r, err
	}
	return Verify(all, fingerprint, now), nil
}

// root checks which of the federation's roots has the fingerprint. A retired root still leads to
// the present one, but so does anything forged with its stolen key.
func (r *Report) root(b *Bundle, h *history, fingerprint string) {
	founding := seal.Fingerprint(b.Root)
	roots := h.roots
	if len(roots) == 0 || roots[0].Fingerprint != founding {
		roots = []RootReport{{Fingerprint: founding}} // the check of signatures reports the problem
	}
	i := slices.IndexFunc(roots, func(x RootReport) bool { return x.Fingerprint == fingerprint })
	switch {
	case fingerprint == "":
		r.add("root", nil,
			"self-consistent only: no fingerprint was given; this bundle's root is "+roots[len(roots)-1].Fingerprint)
	case i < 0:
		r.add("root", fmt.Errorf("the bundle's root is %s, not %s",
			roots[len(roots)-1].Fingerprint, fingerprint), "")
	case len(roots) == 1:
		r.add("root", nil, fingerprint)
	default:
		r.add("root", nil, fingerprint+whichRoot(roots, i))
	}
}

func whichRoot(roots []RootReport, i int) string {
	last := len(roots) - 1
	rotations := fmt.Sprintf("%d rotations", last)
	if last == 1 {
		rotations = "one rotation"
	}
	switch {
	case i == last:
		return fmt.Sprintf(": the present root, after %s from the founding root %s",
			rotations, roots[0].Fingerprint)
	case roots[i].Retired:
		return fmt.Sprintf(": an earlier root that was RETIRED; anybody with its stolen key can forge such a bundle; check it with the present root %s from a source you trust", roots[last].Fingerprint)
	case i == 0:
		return fmt.Sprintf(": the founding root; %s lead to the present root %s",
			rotations, roots[last].Fingerprint)
	}
	return fmt.Sprintf(": an earlier root; the recorded rotations lead to the present root %s",
		roots[last].Fingerprint)
}

func checkTree(b *Bundle) error {
	if b.Head.Size != uint64(len(b.Records)) {
		return fmt.Errorf("the head covers %d records, the bundle holds %d", b.Head.Size, len(b.Records))
	}
	if b.Head.Root != rootOf(b.Records) {
		return errors.New("the root over the records is not the head's")
	}
	return nil
}

func (r *Report) signatures(b *Bundle, h *history) {
	if h.genesis == nil {
		r.add("signatures", errors.New("there is no valid genesis record to check them against"), "")
		return
	}
	r.Cluster = printable(h.genesis.Cluster)
	r.add("signatures", checkSignatures(b, h),
		fmt.Sprintf("%d of %d coordinators signed the head", len(b.Head.Signatures), len(h.voters)))
}

// checkSignatures checks that a majority of the present coordinators signed the head. The bundle
// must contain exactly the signers' chains, as recorded.
func checkSignatures(b *Bundle, h *history) error {
	g, sigs := h.genesis, b.Head.Signatures
	if !bytes.Equal(g.Root, b.Root) || g.Cluster != b.Head.Cluster {
		return errors.New("genesis, head and root certificate do not name one federation")
	}
	if len(b.Chains) != len(sigs) {
		return fmt.Errorf("%d chains for %d signatures", len(b.Chains), len(sigs))
	}
	if !ascending(sigs, func(s Signature) string { return s.Signer }) {
		return errors.New("signers are not in order, or one signed twice")
	}
	for i, sig := range sigs {
		if err := checkSigner(b, h, sig, b.Chains[i]); err != nil {
			return fmt.Errorf("signature of %s: %w", sig.Signer, err)
		}
	}
	if majority := len(h.voters)/2 + 1; len(sigs) < majority {
		return fmt.Errorf("%d of %d coordinators signed, a majority is %d",
			len(sigs), len(h.voters), majority)
	}
	return nil
}

func checkSigner(b *Bundle, h *history, sig Signature, chain Chain) error {
	own, ok := h.voters[sig.Signer]
	if !ok {
		return errors.New("the signer is not a coordinator")
	}
	if chain.Name != sig.Signer || !slices.EqualFunc(chain.Certificates, own, bytes.Equal) {
		return errors.New("its certificate is not the recorded one")
	}
	if _, err := seal.VerifyChain(chain.Certificates, h.root, h.dates.latest); err != nil {
		return fmt.Errorf("at the log's last date, %s: %w", h.dates.latest.Format(time.DateTime), err)
	}
	if !seal.Verify(h.keys[sig.Signer], DomainHead, b.Head.Message(), sig.Signature) {
		return seal.ErrSignature
	}
	return nil
}
