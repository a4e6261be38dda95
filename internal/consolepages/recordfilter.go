package consolepages

import (
	"bytes"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/present/names"
	"choir.example/privacy/audit"
)

// One request searches a limited part of the log, and links to the rest. The unit is bytes.
const (
	searchBudget = 32 << 20
	// Reading a record decompresses up to chunkRecords of its neighbours, at recordCost each.
	chunkRecords, recordCost = 256, 128
)

// recordFilter selects audit records. An empty field selects all.
type recordFilter struct {
	kind, job, text string
	// isNode is true if the text is a node's name. It must then match a whole field, so that shop-1
	// does not find shop-10.
	isNode bool
	// shown caches how identifiers are displayed. It is set only if the text is not ASCII, because
	// such a text may be part of a name that the log holds in encoded form.
	shown map[string]string
}

// search returns the indexes of one page of matching records, newest first. `kinds` holds the kinds
// of the log's first records, and only those are searched. `rest` is the number of records that
// remain to be searched.
func (f recordFilter) search(log audit.Log, kinds []byte) (found []uint64, rest uint64) {
	spent, last := 0, len(kinds)
	for i, kind := range slices.Backward(kinds) {
		if f.kind != "" && audit.Kind(kind).String() != f.kind {
			continue
		}
		raw := log.Record(uint64(i))
		matches := f.matches(raw)
		if spent > searchBudget || matches && len(found) == listRows {
			return found, uint64(i + 1)
		}
		if matches {
			found = append(found, uint64(i))
		}
		spent, last = spent+len(raw)+recordCost*min(last-i, chunkRecords), i
	}
	return found, 0
}

// matches reports whether an encoded record has the filter's job and text.
func (f recordFilter) matches(raw []byte) bool {
	mayHaveText := f.shown != nil && names.MayBeIn(raw) || bytes.Contains(raw, []byte(f.text))
	if !mayHaveText || !bytes.Contains(raw, []byte(f.job)) {
		return false
	}
	rec, err := audit.Decode(raw)
	if err != nil {
		return true // so that the page reports the error
	}
	hasJob, hasText := f.job == "", f.text == ""
	visitStrings("", reflect.Indirect(reflect.ValueOf(rec)), func(field, text string) {
		hasJob = hasJob || field == "Job" && text == f.job
		hasText = hasText || text == f.text || !f.isNode && f.isPartOf(text)
	})
	return hasJob && hasText
}

// isPartOf reports whether a field contains the filter's text, as it is stored or as it is shown.
func (f recordFilter) isPartOf(field string) bool {
	if found := strings.Contains(field, f.text); found || f.shown == nil {
		return found
	}
	shown, ok := f.shown[field]
	if !ok {
		shown = names.Show(field)
		f.shown[field] = shown
	}
	return strings.Contains(shown, strings.ToLower(f.text))
}

// visitStrings calls visit for each string in v, with the name of the field that holds it.
func visitStrings(field string, v reflect.Value, visit func(field, text string)) {
	switch v.Kind() {
	case reflect.String:
		visit(field, v.String())
	case reflect.Struct:
		for i := range v.NumField() {
			visitStrings(v.Type().Field(i).Name, v.Field(i), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			visitStrings(field, v.Index(i), visit)
		}
	}
}

// kindNames returns the sorted names of all kinds of records.
func kindNames() (all []string) {
	for kind := range audit.Kind(128) {
		if name := kind.String(); !strings.HasPrefix(name, "kind ") {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}
