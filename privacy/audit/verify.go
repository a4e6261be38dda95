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

// Report is the result of verifying an audit bundle. Its strings contain only printable characters,
// whatever the bundle contains.
type Report struct {
	OK bool // true if every check passed and the root matches the fingerprint
	// Self is true if every check passed, but the caller gave no fingerprint of a trusted root
	// certificate. The bundle is then only known to be self-consistent.
	Self bool
	// Newer is true if the log contains a record that this version of choir cannot read. A later
	// version may have written the record, but it could also be forged. Neither that record nor any
	// later one was checked.
	Newer   bool
	Cluster string
	Records int
	Rounds  int // number of closed rounds
	// AsOf is the last date recorded in the log. The certificates of the coordinators that signed
	// the log head were checked for validity on this date. Those same coordinators supplied the
	// date, and it is not verified independently.
	AsOf     time.Time
	Checks   []Check
	Roots    []RootReport // the federation's roots, oldest first, according to the records
	Officers []string     // SHA-256 digests of the current officers' public keys
	// Spending lists the privacy budget that each node has spent, sorted by node name. It omits
	// nodes that have not been charged by any private job. It is empty if a record of the log is
	// invalid.
	Spending []Spending
	// Delta is the differential privacy parameter δ for the epsilons in Spending. If the federation
	// limits epsilon, Delta is the δ of that limit. Otherwise it is 1e-5.
	Delta float64
}

// Check is the result of one verification check.
type Check struct {
	Name   string
	OK     bool
	Detail string
}

// add appends the result of a check to the report. If err is not nil, the check failed, and the
// error's text replaces `detail`.
func (r *Report) add(name string, err error, detail string) {
	if err != nil {
		detail = err.Error()
	}
	r.Checks = append(r.Checks, Check{Name: name, OK: err == nil, Detail: printable(detail)})
}

// printable replaces characters that could control a terminal. This is needed because the names in
// a bundle are untrusted input.
func printable(s string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsPrint(c) {
			return c
		}
		return unicode.ReplacementChar
	}, s)
}

// Verify checks an audit bundle offline. It checks that:
//
//   - the root certificate matches the fingerprint;
//   - the other certificates are signed by the root;
//   - the Merkle tree matches the signed log head;
//   - a majority of the coordinators signed the head;
//   - every record follows the rules of the log.
//
// Verify runs all checks even if one fails, unless the file is not a bundle.
//
// Only the fingerprint is trusted. Without a fingerprint, Verify can show only that the bundle is
// self-consistent, and Report.OK is false. The fingerprint may be that of the initial root or of
// any later root. Each root certifies the next in a rotation record, and the head is signed under
// the last root.
//
// A coordinator's certificate must have been valid at the time of the record that introduces it.
// The certificates that signed the head must also be valid at the log's last date. They need not be
// valid today, so old bundles can still be verified.
//
// The signers themselves choose the log's last date. Anyone who obtains the keys of a majority of
// the coordinators can therefore sign a different history, even if those keys have expired. Such a
// forgery can be detected only with a log head that was saved elsewhere; see the function Since.
//
// The `now` argument does not affect the result. It is used only to point out that the log's last
// date is in the future.
func Verify(file []byte, fingerprint string, now time.Time) Report {
	var r Report
	b, err := DecodeBundle(file)
	r.add("format", err, "the encoding is canonical and the checksum matches")
	if err != nil {
		return r
	}
	r.Records = len(b.Records)
	h, err := replay(b.Records)
	r.Newer = errors.Is(err, errNewer)
	r.Rounds, r.Roots, r.Officers = h.closed, h.roots, h.countedOfficers()
	r.root(b, h, fingerprint)
	r.add("tree", checkTree(b), fmt.Sprintf("the Merkle root of the %d records matches the log head",
		len(b.Records)))
	r.add("history", err, "every closed round is consistent with its accepted batches")
	if n := len(h.ledger.Accounts); n > 0 && err == nil {
		r.add("ledger", nil,
			fmt.Sprintf("the recorded privacy costs are at least the actual costs, and no round exceeded "+
				"a limit; private jobs: %d", n))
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

// VerifyFile is like Verify but reads the bundle from a file. If the file is damaged or is not a
// bundle, VerifyFile reports this without loading the file into memory. It returns an error only if
// reading fails.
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

// root checks that the fingerprint belongs to one of the federation's root certificates, and adds
// the result to the report. It warns if that root was retired, because someone who stole the
// retired key could forge a bundle that passes verification.
func (r *Report) root(b *Bundle, h *history, fingerprint string) {
	founding := seal.Fingerprint(b.Root)
	roots := h.roots
	if len(roots) == 0 || roots[0].Fingerprint != founding {
		// The log's first record is invalid, or names a different root certificate than the bundle
		// does. The "signatures" check already reports this, so continue with the bundle's root
		// certificate.
		roots = []RootReport{{Fingerprint: founding}}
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
		return fmt.Sprintf(": the current root, after %s from the initial root %s",
			rotations, roots[0].Fingerprint)
	case roots[i].Retired:
		return fmt.Sprintf(": an earlier root that was RETIRED; anyone who has stolen its key can "+
			"forge such a bundle; verify again with the current root %s, obtained from a source you trust",
			roots[last].Fingerprint)
	case i == 0:
		return fmt.Sprintf(": the initial root; after %s, the current root is %s",
			rotations, roots[last].Fingerprint)
	}
	return fmt.Sprintf(": an earlier root; the recorded rotations lead to the current root %s",
		roots[last].Fingerprint)
}

func checkTree(b *Bundle) error {
	if b.Head.Size != uint64(len(b.Records)) {
		return fmt.Errorf("the log head covers %d records, but the bundle contains %d",
			b.Head.Size, len(b.Records))
	}
	if b.Head.Root != rootOf(b.Records) {
		return errors.New("the Merkle root of the records does not match the log head")
	}
	return nil
}

func (r *Report) signatures(b *Bundle, h *history) {
	if h.genesis == nil {
		r.add("signatures", errors.New("the signatures cannot be checked without a valid "+
			"genesis record"), "")
		return
	}
	r.Cluster = printable(h.genesis.Cluster)
	r.add("signatures", checkSignatures(b, h),
		fmt.Sprintf("%d of %d coordinators signed the log head", len(b.Head.Signatures), len(h.voters)))
}

// checkSignatures checks that a majority of the current coordinators signed the log head. The
// bundle must contain one certificate chain per signer, and each chain must match the one recorded
// in the log.
func checkSignatures(b *Bundle, h *history) error {
	g, sigs := h.genesis, b.Head.Signatures
	if !bytes.Equal(g.Root, b.Root) || g.Cluster != b.Head.Cluster {
		return errors.New("the genesis record, log head and root certificate do not belong to the same " +
			"federation")
	}
	if len(b.Chains) != len(sigs) {
		return fmt.Errorf("the bundle has %d certificate chains for %d signatures",
			len(b.Chains), len(sigs))
	}
	if !ascending(sigs, func(s Signature) string { return s.Signer }) {
		return errors.New("the signers are not sorted or contain duplicates")
	}
	for i, sig := range sigs {
		if err := checkSigner(b, h, sig, b.Chains[i]); err != nil {
			return fmt.Errorf("signature of %s: %w", sig.Signer, err)
		}
	}
	if majority := len(h.voters)/2 + 1; len(sigs) < majority {
		return fmt.Errorf("%d of %d coordinators signed, but a majority is %d",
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
		return errors.New("the signer's certificate differs from the one recorded in the log")
	}
	if _, err := seal.VerifyChain(chain.Certificates, h.root, h.dates.latest); err != nil {
		return fmt.Errorf("at the log's last date, %s: %w", h.dates.latest.Format(time.DateTime), err)
	}
	if !seal.Verify(h.keys[sig.Signer], DomainHead, b.Head.Message(), sig.Signature) {
		return seal.ErrSignature
	}
	return nil
}
