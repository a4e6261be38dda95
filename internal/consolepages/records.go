package consolepages

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"choir.example/internal/present/names"
	"choir.example/internal/present/oversight"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// recordsBody is the data for the audit log page, which lists the newest record first.
type recordsBody struct {
	Pager   pager
	Root    string // root of the Merkle tree over all records
	Records []recordRow
	Filter  filterForm

	// A filtered list has links instead of the pager, because the number of matches is unknown.
	Newest, Older string
	Rest          uint64 // number of older records that were not searched
}

type recordRow struct {
	Index uint64
	Kind  string
	About string
}

func (c *console) records(r *http.Request, s *state.State) (view, error) {
	n := s.Log.Size()
	b := recordsBody{Pager: pageBy(r, "from", listRows, int(n))}
	if n > 0 {
		root := s.Log.Root()
		b.Root = hex.EncodeToString(root[:])
	}
	indexes, err := c.selectRecords(r, s, &b)
	if err != nil {
		return view{}, err
	}
	for _, index := range indexes {
		rec, err := audit.Decode(s.Log.Record(index))
		if err != nil {
			return view{}, fmt.Errorf("record %d: %w", index, err)
		}
		b.Records = append(b.Records, recordRow{index, rec.Kind().String(),
			cmp.Or(actAt(s, index), summarizeRecord(rec))})
	}
	return view{"records", "records", "Records", b}, nil
}

// selectRecords returns the indexes of the requested records, and sets the form and links of b.
func (c *console) selectRecords(r *http.Request, s *state.State, b *recordsBody) ([]uint64, error) {
	f := recordFilter{text: b.Filter.add(r, "q", "Node or text"),
		job:  names.Resolve(b.Filter.add(r, "job", "Job")),
		kind: b.Filter.add(r, "kind", "Kind", kindNames()...)}
	n, found := s.Log.Size(), []uint64{}
	if !b.Filter.Active {
		for i := b.Pager.From; i < b.Pager.To; i++ {
			found = append(found, n-1-i)
		}
		return found, nil
	}
	if _, ok := s.Nodes[names.Resolve(f.text)]; ok {
		f.text, f.isNode = names.Resolve(f.text), true
	} else if names.Resolve(f.text) != f.text {
		f.shown = map[string]string{}
	}
	index, err := c.indexer.indexOf(s.Log)
	if err != nil {
		return nil, err
	}
	// An invalid value is 0 or too large, and means the newest records.
	before, _ := strconv.ParseUint(r.URL.Query().Get("before"), 10, 64)
	if before > 0 && before < n {
		n, b.Newest = before, linkWith(r, "before", 0)
	}
	found, b.Rest = f.search(s.Log, index.kinds[:n])
	b.Older = linkWith(r, "before", b.Rest)
	return found, nil
}

// actAt describes the action in the audit record at index, including who performed it and when. It
// returns "" if the record is not a person's action, or if the log does not identify the person and
// time.
func actAt(s *state.State, index uint64) string {
	var around []audit.Record
	first := max(index, 1) - 1
	for i := first; i < min(index+2, s.Log.Size()); i++ {
		r, err := audit.Decode(s.Log.Record(i))
		if err != nil {
			// One of the surrounding audit records cannot be decoded. Ignore the error here,
			// because that record's own page reports it.
			return ""
		}
		around = append(around, r)
	}
	for _, a := range oversight.Acts(around) {
		if first+uint64(a.Record) == index && a.Time != "" {
			return fmt.Sprintf("%s %s, at %s", a.By, a.Text, a.Time)
		}
	}
	return ""
}

// recordBody is the data for an audit record's page.
type recordBody struct {
	Index, Last uint64
	Kind        string
	Leaf        string // the record's encoding in the log, in hex
	Fields      []field
}

// field is one field of an audit record, shown as text or as a table.
type field struct {
	Name string
	Text string
	// Code is true if the text should be shown in a monospace font, as digests and keys are.
	Code  bool
	Head  []string
	Table [][]cell
}

// cell is one value in a table.
type cell struct {
	Text string
	Code bool
}

func record(r *http.Request, s *state.State) (view, error) {
	index, err := strconv.ParseUint(r.PathValue("index"), 10, 64)
	if err != nil || index >= s.Log.Size() {
		return view{}, errNotFound
	}
	leaf := s.Log.Record(index)
	rec, err := audit.Decode(leaf)
	if err != nil {
		return view{}, fmt.Errorf("record %d: %w", index, err)
	}
	b := recordBody{Index: index, Last: s.Log.Size() - 1, Kind: rec.Kind().String(),
		Leaf: hex.EncodeToString(leaf), Fields: append(fieldsOf(rec), namesByGroup(s, index, rec)...)}
	return view{"record", "records", fmt.Sprintf("Record %d", index), b}, nil
}

// fieldsOf returns the fields of an audit record for display. It uses reflection, so it also works
// for kinds of records that are added later.
func fieldsOf(rec audit.Record) []field { return fieldsIn(reflect.Indirect(reflect.ValueOf(rec))) }

func fieldsIn(v reflect.Value) (out []field) {
	for i := range v.NumField() {
		name, value := v.Type().Field(i).Name, v.Field(i)
		f := field{Name: title(name)}
		switch {
		// Show the fields of a nested struct as if they belonged to the record itself.
		case value.Kind() == reflect.Struct:
			out = append(out, fieldsIn(value)...)
			continue
		case value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Struct:
			f.Head, f.Table = tableOf(value)
			f.Text = plural(value.Len(), "entry", "entries")
		default:
			f.Text, f.Code = textOf(name, value)
		}
		out = append(out, f)
	}
	return out
}

// tableOf formats a slice of structs as a table with one row per element.
func tableOf(v reflect.Value) (head []string, rows [][]cell) {
	t := v.Type().Elem()
	for i := range t.NumField() {
		head = append(head, title(t.Field(i).Name))
	}
	for k := range v.Len() {
		var row []cell
		for i := range t.NumField() {
			text, code := textOf(t.Field(i).Name, v.Index(k).Field(i))
			row = append(row, cell{text, code})
		}
		rows = append(rows, row)
	}
	return head, rows
}

// textOf formats the value of one field in an audit record. Digests and bytes are shown in hex,
// certificates as fingerprints, and timestamps as dates. The second result is true if the text
// should be shown in a monospace font.
func textOf(name string, v reflect.Value) (text string, code bool) {
	switch x := v.Interface().(type) {
	case [32]byte:
		if x == [32]byte{} {
			return "none", false
		}
		return hex.EncodeToString(x[:]), true
	case []byte:
		switch {
		case len(x) == 0:
			return "none", false
		case len(x) > 128:
			return "certificate with fingerprint " + fingerprint(x), true
		}
		return hex.EncodeToString(x), true
	case [][]byte:
		var all []string
		for _, der := range x {
			all = append(all, fingerprint(der))
		}
		return orNone(strings.Join(all, ", "), "none"), len(all) > 0
	case [][32]byte:
		var all []string
		for _, d := range x {
			all = append(all, hex.EncodeToString(d[:]))
		}
		return orNone(strings.Join(all, ", "), "none"), len(all) > 0
	case []string:
		return orNone(strings.Join(x, ", "), "none"), false
	// In audit records, this type holds a privacy cost, with one value for each order of Rényi
	// differential privacy.
	case []int64:
		return fmt.Sprintf("%d Rényi orders", len(x)), false
	case []uint32: // In audit records, this type holds the numbers of secure aggregation groups.
		return orNone(strings.ReplaceAll(strings.Trim(fmt.Sprint(x), "[]"), " ", ", "), "none"), false
	// In audit records, this type holds one bitmask of members for each secure aggregation group.
	case []uint64:
		return plural(sizeOf(x), "node", "nodes"), false
	// In audit records, this type holds the fixed sets within each secure aggregation group.
	case [][]uint64:
		return plural(len(slices.Concat(x...)), "set", "sets"), false
	case int64:
		if name == "Until" {
			return orNone(audit.Limits{Until: x}.LastDay(), "none"), false
		}
		if strings.HasSuffix(name, "MS") {
			return time.UnixMilli(x).UTC().Format("2006-01-02 15:04:05 MST"), false
		}
		return formatNumber(x), false
	case string:
		return orNone(x, "none"), len(x) > 60 && !strings.Contains(x, " ")
	case bool:
		if x {
			return "yes", false
		}
		return "no", false
	}
	if v.CanUint() {
		if name == "Epoch" {
			return formatEpoch(v.Uint()), false
		}
		if name == "RoundKind" {
			return formatKind(choirv1.RoundKind(v.Uint())), false
		}
		return formatNumber(v.Uint()), false
	}
	return fmt.Sprint(v.Interface()), false
}

// title turns a field's name into words: "ExpiresMS" becomes "Expires", and "RoundKind" becomes
// "Round kind".
func title(name string) string {
	name = strings.TrimSuffix(name, "MS")
	var b strings.Builder
	for i, r := range name {
		if i > 0 && unicode.IsUpper(r) && !unicode.IsUpper(rune(name[i-1])) {
			b.WriteByte(' ')
			r = unicode.ToLower(r)
		}
		b.WriteRune(r)
	}
	return b.String()
}

// jobActions describes the actions of audit.JobControlled records.
var jobActions = map[string]string{
	"again": "a new run started", "onward": "a new run continued from the last run's model",
	"rest": "the run ended", "early": "training stopped early", "delete": "deleted",
	audit.ActionBacktested: "the backtest ended",
	audit.ActionFail:       "the run failed", audit.ActionRetry: "the failed run resumed",
	audit.ActionRegroup: "fixed sets regrouped",
	audit.ActionRoutine: "time of day or number of kept releases changed",
	state.ActionPause:   "paused", state.ActionResume: "resumed", state.ActionStop: "stopped",
	state.ActionContinue: "continued", state.ActionKeep: "number of kept models changed",
}

// summarizeRecord returns a short summary of an audit record.
func summarizeRecord(rec audit.Record) string {
	v := reflect.Indirect(reflect.ValueOf(rec))
	text := func(name string) string {
		f := v.FieldByName(name)
		if f.IsValid() && f.Kind() == reflect.Struct {
			f = f.FieldByName("Name")
		}
		if !f.IsValid() || f.IsZero() {
			return ""
		}
		s, _ := textOf(name, f)
		return s
	}
	var parts []string
	add := func(s string) {
		if s != "" {
			parts = append(parts, s)
		}
	}
	switch rec := rec.(type) {
	case *audit.BatchAccepted:
		return fmt.Sprintf("%s, round %d: %s by %s",
			rec.Job, rec.Round, plural(len(rec.Accepted), "update", "updates"), rec.Coordinator)
	case *audit.RoundOpened:
		return fmt.Sprintf("%s, %s round %d: %s invited", rec.Job,
			formatKind(choirv1.RoundKind(rec.RoundKind)),
			rec.Round, plural(len(rec.Cohort), "node", "nodes"))
	case *audit.Admitted:
		return fmt.Sprintf("%s, round %d: %s", rec.Job, rec.Round,
			plural(len(rec.Devices), "device", "devices"))
	case *audit.RootRotated:
		summary := fmt.Sprintf("to %.16s…, for %s",
			seal.Fingerprint(rec.Root), plural(len(rec.Coordinators), "coordinator", "coordinators"))
		if rec.Retired {
			summary += "; the previous root is retired"
		}
		return summary
	case *audit.JobControlled:
		return rec.Job + ": " + cmp.Or(jobActions[rec.Action], rec.Action)
	case *audit.JobUpdated:
		return rec.Terms.Job + ", by " + rec.Terms.By
	case *audit.SchemaExtended:
		return rec.Job + ": " + oversight.DescribeExtension(rec)
	case *audit.OrdersConfirmed:
		return plural(len(rec.Confirmations), "signed response", "signed responses") +
			" from nodes to erasure or recall orders"
	case *audit.Weights:
		return "digests of " + plural(len(rec.Files), "model file", "model files")
	case *audit.Acted:
		return oversight.Person(rec) + ", " + text("TimeMS")
	case *audit.DevicesExpired:
		return plural(len(rec.Devices), "device", "devices")
	case *audit.Succeeded:
		return rec.Node + " from " + rec.From
	case *audit.KeyReplaced:
		return rec.Node + " takes the place of " + rec.From
	case *audit.Dated:
		return time.UnixMilli(rec.TimeMS).UTC().Format(time.DateOnly)
	case *audit.ProtocolAdopted:
		return fmt.Sprintf("version %d", rec.Version)
	case *audit.Baseline:
		return fmt.Sprintf("%s must beat %s version %d", rec.Job, rec.Model, rec.Version)
	case *audit.RunPlanned:
		return strings.TrimSuffix(rec.Job+": "+rec.Why, ": ")
	case *audit.ReleaseDeleted:
		return fmt.Sprintf("%s version %d", rec.Model, rec.Version)
	case *audit.RolledOut:
		return fmt.Sprintf("%s version %d to %d %% of the nodes", rec.Model, rec.Version, rec.Percent)
	case *audit.Released:
		return fmt.Sprintf("%s version %d, from round %d of %s",
			rec.Model, rec.Version, rec.Round, rec.Job)
	}
	add(text("Cluster"))
	add(text("Job"))
	if n := v.FieldByName("Round"); n.IsValid() && text("Job") != "" {
		// Show the round only if the record names a job. An incident record always has a Round
		// field, even if the incident did not occur in a round.
		add(fmt.Sprintf("round %d", n.Uint()))
	}
	if n := v.FieldByName("Attempt"); n.IsValid() && n.CanUint() && n.Uint() > 1 {
		add(fmt.Sprintf("attempt %d", n.Uint()))
	}
	for _, name := range []string{"Node", "Coordinator", "Name", "ID", "Fingerprint", "State",
		"Action", "Reason"} {
		add(text(name))
	}
	add(summarizeMaskedRecord(rec))
	if n := text("Epoch"); n != "" {
		add("epoch " + n)
	}
	if n := v.FieldByName("Count"); n.IsValid() && n.CanUint() {
		add(plural(n.Uint(), "update", "updates"))
	}
	return strings.Join(parts, ", ")
}

// Before returns the index of the previous record.
func (b recordBody) Before() uint64 { return b.Index - 1 }

// After returns the index of the next record.
func (b recordBody) After() uint64 { return b.Index + 1 }
