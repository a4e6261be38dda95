package audit

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/privacy/seal"
)

// Values of Comparison.Verdict.
const (
	// VerdictExtends means that the log begins with the records that the older log head covers.
	VerdictExtends = "extends"
	// VerdictRestored means that some records covered by the older log head were lost when the
	// coordinators were restored from a backup. The root key signed that restore.
	VerdictRestored = "restored"
	VerdictFork     = "fork" // the coordinators signed two conflicting histories
	// VerdictBehind means that the supposedly older log head is in fact newer than the log.
	VerdictBehind = "behind"
)

// Comparison describes how a log relates to a log head that was saved earlier.
type Comparison struct {
	Verdict string `json:"verdict"`
	Records uint64 `json:"records"` // number of records that the older head covers
	// Through is the last date up to which the log is proven to match the older log head.
	Through string `json:"through,omitempty"`
	// Differs is the index of the first record in which the two logs differ. It is set only when
	// the older file is a bundle, because a log head alone cannot locate the difference.
	Differs *uint64 `json:"first_difference,omitempty"`
	Restore uint64  `json:"restore,omitempty"`
	// Lost is the number of records that the older log head covers but that a restore from a backup
	// discarded.
	Lost   uint64 `json:"lost,omitempty"`
	Detail string `json:"detail"`
}

// OK reports whether the two histories are consistent, apart from records lost in a restore.
func (c Comparison) OK() bool { return c.Verdict == VerdictExtends || c.Verdict == VerdictRestored }

// Since compares a bundle with a file that was saved earlier, which is either another bundle or a
// node's log heads. The bundle must have passed Verify. Since returns one comparison for each head
// in the older file. It returns an error if that file belongs to another federation or is not
// validly signed.
func Since(bundle, older []byte) ([]Comparison, error) {
	b, err := DecodeBundle(bundle)
	if err != nil {
		return nil, err
	}
	l, err := summarizeLog(b)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(older, []byte(bundleMagic)) {
		c, err := l.compareBundle(older)
		if err != nil {
			return nil, err
		}
		return []Comparison{c}, nil
	}
	if !bytes.HasPrefix(older, []byte(keptMagic)) {
		return nil, errors.New("the file is neither an audit bundle nor a node's log heads")
	}
	kept, err := DecodeKeptHeads(older)
	if err != nil {
		return nil, err
	}
	var all []Comparison
	for _, k := range kept.all() {
		c, err := l.compareHead(k)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

// logSummary holds the parts of a verified log that a comparison needs.
type logSummary struct {
	log             Log
	cluster         string
	roots           []*x509.Certificate
	coordinatorSets []coordinatorSet // every set of coordinators in the log's history, oldest first
	restores        []*Restored
}

// coordinatorSet lists the coordinators of the federation at one point in its history. `from` is
// the index of the log record that established this membership.
type coordinatorSet struct {
	from uint64
	keys map[string]string // public keys by coordinator name
}

func summarizeLog(b *Bundle) (*logSummary, error) {
	l := &logSummary{log: NewLog(b.Records), cluster: b.Head.Cluster}
	for i, raw := range b.Records {
		r, err := Decode(raw)
		if err == nil {
			err = l.read(uint64(i), r)
		}
		if err != nil {
			return nil, fmt.Errorf("record %d: %w", i, err)
		}
	}
	if len(l.roots) == 0 {
		return nil, errors.New("the log has no genesis record")
	}
	return l, nil
}

func (l *logSummary) read(index uint64, r Record) error {
	keys := map[string]string{}
	var joining []Coordinator
	switch r := r.(type) {
	case *RootRotated:
		return l.addRoot(r.Root)
	case *Genesis:
		if err := l.addRoot(r.Root); err != nil {
			return err
		}
		joining = r.Coordinators
	case *Restored:
		l.restores, joining = append(l.restores, r), []Coordinator{r.Coordinator}
	case *CoordinatorApproved:
		maps.Copy(keys, l.currentKeys())
		joining = []Coordinator{r.Coordinator}
	case *CoordinatorRemoved:
		maps.Copy(keys, l.currentKeys())
		delete(keys, r.Name)
	default:
		return nil
	}
	for _, c := range joining {
		issued, err := Issued(c.Chain, nil)
		if err != nil {
			return err
		}
		keys[c.Name] = string(issued.Key)
	}
	l.coordinatorSets = append(l.coordinatorSets, coordinatorSet{index, keys})
	return nil
}

func (l *logSummary) addRoot(der []byte) error {
	root, err := x509.ParseCertificate(der)
	l.roots = append(l.roots, root)
	return err
}

func (l *logSummary) currentKeys() map[string]string {
	if len(l.coordinatorSets) == 0 {
		return nil
	}
	return l.coordinatorSets[len(l.coordinatorSets)-1].keys
}

// signers returns the number of coordinators in the set that signed the head.
func (c coordinatorSet) signers(h Head) (n int) {
	for _, sig := range h.Signatures {
		key, ok := c.keys[sig.Signer]
		if ok && seal.Verify([]byte(key), DomainHead, h.Message(), sig.Signature) {
			n++
		}
	}
	return n
}

// compareBundle compares the log with an older bundle, record by record.
func (l *logSummary) compareBundle(file []byte) (Comparison, error) {
	old, err := DecodeBundle(file)
	if err != nil {
		return Comparison{}, err
	}
	if !bytes.Equal(old.Root, l.roots[0].Raw) {
		return Comparison{}, fmt.Errorf("the file belongs to another federation, whose root is %s",
			seal.Fingerprint(old.Root))
	}
	for _, c := range Verify(file, seal.Fingerprint(old.Root), time.Time{}).Checks {
		if !c.OK {
			return Comparison{}, fmt.Errorf("the file failed verification: %s: %s", c.Name, c.Detail)
		}
	}
	size, at := old.Head.Size, uint64(0)
	for at < min(size, l.log.Size()) && bytes.Equal(old.Records[at], l.log.Record(at)) {
		at++
	}
	if at == size {
		return l.extends(size), nil
	}
	if at == l.log.Size() {
		return behind(size, fmt.Sprintf("the other bundle has %d records beyond the end of this one",
			size-at)), nil
	}
	theirs, err := summarizeLog(old)
	if err != nil {
		return Comparison{}, err
	}
	c := l.explainDifference(theirs, at)
	c.Differs = &at
	return c, nil
}

// explainDifference decides whether two logs diverge because of a restore from a backup or because
// of a fork. `at` is the index of the first record that differs.
//
// It looks at the log that was restored more recently. If that log has a Restored record at this
// index, the cause is a restore. Otherwise the cause is a fork.
func (l *logSummary) explainDifference(old *logSummary, at uint64) Comparison {
	size := old.log.Size()
	if r := l.restoreAt(at); r != nil && l.lastRestore() > old.lastRestore() {
		c := restored(size, r)
		c.Through = l.dayOf(at)
		c.Detail += fmt.Sprintf("; the first %d records, through %s, are unchanged", at, c.Through)
		return c
	}
	if r := old.restoreAt(at); r != nil && old.lastRestore() > l.lastRestore() {
		return behind(size, fmt.Sprintf("the other bundle contains restore %d, which this bundle lacks",
			r.Number))
	}
	name := func(l *logSummary) Kind {
		r, _ := Decode(l.log.Record(at)) // cannot fail: summarizeLog has already decoded the record
		return r.Kind()
	}
	return fork(size, fmt.Sprintf("the logs first differ at record %d: %v in the older bundle, %v "+
		"in this one",
		at, name(old), name(l)))
}

func (l *logSummary) restoreAt(index uint64) *Restored {
	i := slices.IndexFunc(l.restores, func(r *Restored) bool { return r.Records == index })
	if i < 0 {
		return nil
	}
	return l.restores[i]
}

func (l *logSummary) lastRestore() uint64 {
	if len(l.restores) == 0 {
		return 0
	}
	return l.restores[len(l.restores)-1].Number
}

// compareHead compares the log with a head that a node saved.
func (l *logSummary) compareHead(k KeptHead) (Comparison, error) {
	h := k.Head
	if err := l.checkKept(k); err != nil {
		return Comparison{}, err
	}
	root, err := l.log.RootAt(h.Size)
	covered := err == nil
	if r := l.restoreThatLost(k); r != nil && root != h.Root {
		c := restored(h.Size, r)
		c.Detail += "; a log head alone cannot prove that the earlier records are unchanged"
		return c, nil
	}
	// The saved log head comes with a roster, but that roster cannot be trusted: a single
	// coordinator could have listed only itself. Use the sets of coordinators that the log records
	// instead. A majority of any one of these sets must have signed the head.
	majority := slices.ContainsFunc(l.coordinatorSets,
		func(c coordinatorSet) bool { return c.signers(h) > len(c.keys)/2 })
	switch {
	case RestoreBefore(k.Roster.Version) > l.lastRestore():
		return behind(h.Size, fmt.Sprintf("the head was signed after restore %d, which this bundle lacks",
			RestoreBefore(k.Roster.Version))), nil
	case !majority:
		return Comparison{}, fmt.Errorf("the file's log head (%d records) was not signed by a majority "+
			"of any set of coordinators in this bundle", h.Size)
	case !covered:
		return behind(h.Size, fmt.Sprintf("the head covers %d more records than this bundle, so either "+
			"the head is newer or records were removed from the bundle", h.Size-l.log.Size())), nil
	case root != h.Root:
		return fork(h.Size, "a log head alone cannot identify the first record that differs"), nil
	}
	return l.extends(h.Size), nil
}

// checkKept verifies a saved head's signatures against the log's root certificates.
func (l *logSummary) checkKept(k KeptHead) (err error) {
	if k.Head.Cluster != l.cluster {
		return fmt.Errorf("the file belongs to another federation, %q", printable(k.Head.Cluster))
	}
	for _, root := range l.roots {
		if err = k.Verify(root); err == nil {
			return nil
		}
	}
	return fmt.Errorf("the file is not validly signed, or belongs to another federation: %s",
		printable(err.Error()))
}

// restoreThatLost returns the first restore from a backup that discarded records covered by the
// saved log head k. It returns nil if there is none.
//
// It ignores a restore if one of the head's signers was still a coordinator after that restore. The
// head could then be newer than the restore, so the restore does not explain why records are
// missing.
func (l *logSummary) restoreThatLost(k KeptHead) *Restored {
	for _, r := range l.restores {
		later := func(c coordinatorSet) bool { return c.from >= r.Records && c.signers(k.Head) > 0 }
		if r.Records < k.Head.Size && r.Number > RestoreBefore(k.Roster.Version) &&
			!slices.ContainsFunc(l.coordinatorSets, later) {
			return r
		}
	}
	return nil
}

// dayOf returns the latest date among the first size records of the log.
func (l *logSummary) dayOf(size uint64) string {
	var d dates
	for i := range size {
		r, _ := Decode(l.log.Record(i)) // cannot fail: summarizeLog has already decoded the record
		d.read(int(i), r)
	}
	return d.latest.Format(time.DateOnly)
}

func (l *logSummary) extends(size uint64) Comparison {
	day := l.dayOf(size)
	return Comparison{Verdict: VerdictExtends, Records: size, Through: day, Detail: fmt.Sprintf(
		"extends the older head: the first %d records, through %s, are unchanged since the head was "+
			"saved; the %d later records are backed only by the signatures in this bundle",
		size, day, l.log.Size()-size)}
}

func restored(size uint64, r *Restored) Comparison {
	return Comparison{Verdict: VerdictRestored, Records: size, Restore: r.Number,
		Lost: size - r.Records, Detail: fmt.Sprintf(
			"explained by restore %d on %s, signed by the root: the restore lost %d of the older head's "+
				"%d records", r.Number, time.UnixMilli(r.TimeMS).UTC().Format(time.DateOnly),
			size-r.Records, size)}
}

func fork(size uint64, where string) Comparison {
	return Comparison{Verdict: VerdictFork, Records: size, Detail: fmt.Sprintf(
		"fork detected: the older head of %d records belongs to a different history, and no restore "+
			"explains the difference; %s",
		size, where)}
}

func behind(size uint64, why string) Comparison {
	return Comparison{Verdict: VerdictBehind, Records: size,
		Detail: "does not extend the other head: " + why}
}
