package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/node/store"
)

// lifeKeep is a retention period so long that only the rows of letRowsExpire expire.
const lifeKeep = 7300 * 24 * time.Hour

// keyed reports whether the rows in this test run have a key column.
func (l *life) keyed() bool { return l.seed/uint64(len(labelKinds))%2 == 0 }

// table returns the name of the table that jobs train on.
func (l *life) table() string {
	if l.kind.label == nil {
		return "sales"
	}
	return "orders"
}

// exportAgain imports a mix of rows that a shop already has, rows of its erased customers, and new
// rows. For tabular data, one of the existing rows is modified.
func (l *life) exportAgain() bool {
	s := pick(l, l.shops...)
	added, _ := l.drawRows(8, s.growth, false)
	var known []*rawRow
	want := store.Imported{Added: len(added), Blocked: len(s.blocked)}
	if l.keyed() {
		known = slices.DeleteFunc(slices.Clone(s.train[l.rng.IntN(len(s.train)/2):]),
			func(r *rawRow) bool { return r.id == 0 })
		want.Unchanged = len(known)
		if l.kind.label != nil {
			known[0].z, want.Replaced, want.Unchanged = l.rng.Float64(), 1, len(known)-1
		}
	}
	l.tell("   at %s, %d known and %d erased rows", s.name, len(known), len(s.blocked))
	got := l.importExport(s, store.Train, slices.Concat(known, s.blocked, added))
	if got.Added != want.Added || got.Replaced != want.Replaced || got.Unchanged != want.Unchanged ||
		got.Blocked != want.Blocked {
		l.failf(rulePrinted, "%s imports %+v, want %+v", s.name, got, want)
	}
	s.train = append(s.train, added...)
	return true
}

// postRows sends new rows and rows of erased customers, then sends them all again.
func (l *life) postRows() bool {
	s := pick(l, l.running()...)
	if s == nil {
		return false
	}
	rows, _ := l.drawRows(8, s.growth, false)
	reportLabels(rows, time.Now().Unix())
	text := l.export(slices.Concat(s.blocked, rows))
	for _, want := range []int{len(rows), 0} {
		var got struct{ Added int }
		refusal := l.send(s, "tables/"+l.table()+"/rows?part=train", []byte(text), &got)
		if refusal != "" || got.Added != want {
			l.failf(rulePrinted, "%s adds %d rows, want %d %s", s.name, got.Added, want, refusal)
		}
	}
	l.tell("   at %s", s.name)
	s.train = append(s.train, rows...)
	return true
}

// fillAnotherTable adds a note about each of a shop's first customers to a table that no job reads.
func (l *life) fillAnotherTable() bool {
	s := pick(l, l.shops...)
	path := l.write("notes.yaml", `{name: notes, unit: note, label: kind, columns: [
  {name: who, owner: true}, {name: stars, kind: numeric, max: 1}, {name: kind, kind: boolean}]}`)
	l.tell("   at %s", s.name)
	if s.node == nil {
		l.choir("data schema --config ./%s.yaml %s", s.name, path)
	} else {
		schema, err := rowsfile.ReadTableSchema(path)
		l.must(err)
		_, err = s.node.Tables().SetSchema("", schema)
		l.must(err)
	}
	text := "who,stars,kind\n"
	for _, r := range s.train[:8] {
		s.notes = append(s.notes, r.customer)
		text += fmt.Sprintf("%d,%v,yes\n", r.customer, l.rng.Float64())
	}
	l.importFile(s, "notes", store.Held, text)
	return true
}

// waitForOutcomes lets the labels of a temporary table mature, first by a later export and then by
// the owner's declaration.
func (l *life) waitForOutcomes() bool {
	s := pick(l, l.shops...)
	path := l.write("returns.yaml", `{name: returns, unit: line, label: returned, labelDelay: 30d,
  columns: [{name: id, key: true}, {name: order, group: true}, {name: at, kind: time},
  {name: total, kind: numeric, max: 9}, {name: returned, kind: boolean}]}`)
	l.tell("   at %s", s.name)
	if s.node == nil {
		l.choir("data schema --config ./%s.yaml %s", s.name, path)
	} else {
		schema, err := rowsfile.ReadTableSchema(path)
		l.must(err)
		_, err = s.node.Tables().SetSchema("", schema)
		l.must(err)
	}
	ago := func(days int) string { return time.Now().UTC().AddDate(0, 0, -days).Format(time.DateOnly) }
	text := fmt.Sprintf("id,order,at,total,returned\n1,a,%s,1,no\n", ago(50))
	first := l.importFile(s, "returns", store.Train, text+fmt.Sprintf("2,b,%s,1,no\n", ago(49)))
	second := l.importFile(s, "returns", store.Train, text+fmt.Sprintf("3,c,%s,1,\n", ago(1)))
	var declared struct{ Matured int }
	if s.node == nil {
		l.must(json.Unmarshal([]byte(l.choir("data complete --config ./%s.yaml --table returns "+
			"--until %s -o json", s.name, ago(1))), &declared))
		l.choir("data drop --config ./%s.yaml returns --yes", s.name)
	} else {
		table, err := s.node.Tables().Find("returns")
		l.must(err)
		declared.Matured, err = table.Complete(l.t.Context(), time.Now())
		l.must(err)
		_, err = s.node.Tables().Drop("returns")
		l.must(err)
	}
	if first.TableWaiting != 2 || second.Matured != 1 || second.TableWaiting != 2 ||
		declared.Matured != 1 {
		l.failf(rulePrinted, "%s imports %+v and %+v, and declares %+v", s.name, first, second, declared)
	}
	return true
}

// owned runs data show or data erase for a customer, and returns the number of rows that the
// command reports.
func (l *life) owned(s *lifeShop, command string, customer int64) (rows int) {
	owned, err := new(store.Owned), error(nil)
	switch id := fmt.Sprint(customer); {
	case s.node == nil:
		out, messages, ok := l.command(fmt.Sprintf("data %s --config ./%s.yaml --owner %s -o json",
			command,
			s.name, id))
		err = json.Unmarshal([]byte(out), owned)
		if err != nil || ok != (command == "show" || len(owned.Unowned) == 0) {
			l.failf(ruleWorks, "choir data %s: %s%s", command, out, messages)
		}
	case command == "show":
		owned, err = s.node.ShowOwner(l.t.Context(), id)
	default:
		owned, err = s.node.EraseOwner(l.t.Context(), id)
	}
	l.must(err)
	for _, table := range owned.Tables {
		rows += table.Count
	}
	return rows
}

// eraseCustomer erases a shop's first customer, or its last customer, who may have given feedback.
func (l *life) eraseCustomer() bool { return l.eraseAt(pick(l, l.shops...)) }

func (l *life) eraseAt(s *lifeShop) bool {
	gone := pick(l, s.train[0], s.train[len(s.train)-1])
	if gone.customer == 0 {
		return false
	}
	before := len(s.train) + len(s.notes)
	s.notes = slices.DeleteFunc(s.notes, func(customer int64) bool { return customer == gone.customer })
	s.train = slices.DeleteFunc(s.train, func(r *rawRow) bool {
		if r.customer == gone.customer && r.id != 0 {
			s.blocked = append(s.blocked, r)
		}
		return r.customer == gone.customer
	})
	want := before - len(s.train) - len(s.notes)
	l.tell("   %d with %d rows at %s", gone.customer, want, s.name)
	shown, erased := l.owned(s, "show", gone.customer), l.owned(s, "erase --yes", gone.customer)
	if left := l.owned(s, "show", gone.customer); shown != want || erased != want || left != 0 {
		l.failf(rulePrinted, "%s shows %d rows, erases %d and keeps %d", s.name, shown, erased, left)
	}
	s.erased = gone
	return true
}

// letRowsExpire imports a customer's rows one minute before they expire.
func (l *life) letRowsExpire() bool {
	s := pick(l, l.shops...)
	rows, _ := l.drawRows(4, s.growth, false)
	for _, r := range rows {
		r.at = time.Now().Add(time.Minute - lifeKeep).Unix()
	}
	if l.kind.hasOrders() {
		l.setValue(rows[0], l.newValue("e"))
	}
	added := l.importExport(s, store.Train, rows).Added
	l.tell("   at %s", s.name)
	s.train = append(s.train, rows...)
	l.wait()
	if s.node == nil {
		l.choir("data expire --config ./%s.yaml --yes", s.name)
	} else {
		_, err := s.node.Expire(l.t.Context(), true)
		l.must(err)
	}
	s.train, s.erased = s.train[:len(s.train)-len(rows)], rows[0]
	if left := l.owned(s, "show", rows[0].customer); added != len(rows) || left != 0 {
		l.failf(rulePrinted, "%s adds %d of %d rows, and keeps %d too long", s.name, added, len(rows), left)
	}
	return true
}
