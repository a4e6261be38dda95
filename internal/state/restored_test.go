package state_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode"

	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

// A restart usually restores a snapshot, so the snapshot must reproduce the whole state. Comparing
// two snapshots cannot show that, because both would lack the same unexported field.
func TestASnapshotRestoresUnexportedFields(t *testing.T) {
	tier.Long.Require(t)
	for _, file := range listLogs(t, "testdata/logs/*.log.gz") {
		s := state.New()
		for line := range strings.Lines(readLog(t, file)) {
			if !unicode.IsDigit(rune(line[0])) {
				continue // a summary
			}
			e, _ := parseEntry(t, line)
			s, _ = e.apply(s)
			if c, _ := state.DecodeCommand(e.data); c.GetPublishRelease() != nil {
				checkRestored(t, file, s)
			}
		}
		checkRestored(t, file, s)
	}
}

func checkRestored(t *testing.T, name string, live *state.State) {
	t.Helper()
	restored := restarted(t, live)
	if restored.Log.Root() != live.Log.Root() {
		t.Errorf("%s: after entry %d, a snapshot changes the audit log", name, live.Index)
	}
	if path := firstDifference(reflect.ValueOf(live), reflect.ValueOf(restored)); path != "" {
		t.Errorf("%s: after entry %d, a snapshot changes State%s", name, live.Index, path)
	}
	for _, account := range live.Ledger.Accounts {
		for node := range account.Paid {
			want, got := live.Ledger.Of(node), restored.Ledger.Of(node)
			if got.Base != want.Base || got.First != want.First || got.Most() != want.Most() ||
				!slices.Equal(got.Periods(1e-6), want.Periods(1e-6)) {
				t.Errorf("%s: after entry %d, a snapshot changes the spending of %s", name, live.Index, node)
			}
		}
	}
}

// ignoredFields lists the fields that firstDifference ignores.
var ignoredFields = map[string]bool{
	"State.Log":     true, // checkRestored compares its root, which is faster
	"Ledger.lost":   true, // only the command that sets it reads it
	"Ledger.totals": true, // equal spending has several forms, so checkRestored compares its costs
}

// firstDifference returns the path of a field in which two values differ, or "". Unlike
// reflect.DeepEqual, it treats nil and empty slices or maps as equal.
func firstDifference(a, b reflect.Value) string {
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() {
		if a.IsValid() || b.IsValid() {
			return " (presence or type)"
		}
		return ""
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return firstDifference(a.Elem(), b.Elem())
	case reflect.Struct:
		for i := range a.NumField() {
			field := "." + a.Type().Field(i).Name
			if ignoredFields[a.Type().Name()+field] {
				continue
			}
			if path := firstDifference(a.Field(i), b.Field(i)); path != "" {
				return field + path
			}
		}
	case reflect.Slice, reflect.Array:
		if a.Len() != b.Len() {
			return " (length)"
		}
		for i := range a.Len() {
			if path := firstDifference(a.Index(i), b.Index(i)); path != "" {
				return fmt.Sprintf("[%d]%s", i, path)
			}
		}
	case reflect.Map:
		if a.Len() != b.Len() {
			return " (length)"
		}
		for key, value := range a.Seq2() {
			if path := firstDifference(value, b.MapIndex(key)); path != "" {
				return fmt.Sprintf("[%v]%s", key, path)
			}
		}
	case reflect.Func:
		if a.Pointer() != b.Pointer() {
			return " (function)"
		}
	default:
		if !a.Equal(b) {
			return fmt.Sprintf(" from %v to %v", a, b)
		}
	}
	return ""
}
