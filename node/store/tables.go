package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/retention"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Tables are all private rows of a node: a Store for each schema name. Each has files of its own,
// so damage to one leaves the others in use. Tables are safe for concurrent use. Only one process
// at a time may open them.
//
//	tables, err := store.OpenTables(dir, dataKey)
//	visits, err := tables.SetSchema("", schema)
//	_, err = visits.Import(ctx, file, store.Source{Name: "visits.csv"})
type Tables struct {
	dir     string
	key     *seal.Box
	log     *slog.Logger // may be nil
	unlock  func() error
	changed chan struct{}           // of all stores
	slots   atomic.Pointer[[]*slot] // slices are replaced, not changed
	first   atomic.Pointer[Store]   // in dir itself; nil if it could not be opened
	latest  atomic.Pointer[string]  // see Find

	policy *table.Policy            // of all stores
	served func() []*schemas.Schema // see SetServed; may be nil
	ledger Ledger                   // see SetLedger; may be nil

	mu sync.Mutex // held while tables are made, dropped or restored, and while owners are erased

	sweeping sync.Mutex               // held by Expire
	swept    atomic.Pointer[[]Expiry] // result of the last sweep; nil before the first
}

// slot is a directory with the files of one table.
type slot struct {
	dir   string
	first bool   // dir is the node's
	store *Store // nil if it could not be opened
	err   error  // why not
}

// name is empty for a store without a schema, which is no table yet. A table that could not be
// opened has the name of its directory.
func (s *slot) name() string {
	if s.store == nil {
		return s.nameOfDir()
	}
	if schema := s.store.Schema(); schema != nil {
		return schema.Name
	}
	return ""
}

// is reports whether the slot has the table of a name.
func (s *slot) is(name string) bool {
	return name != "" && (s.name() == name || s.store == nil && s.name() == pathName(name))
}

func (s *slot) hasRows() bool { return s.store == nil || len(s.store.List()) > 0 }

// table returns nil if the table could not be opened.
func (s *slot) table() *table.Table {
	if s.store == nil {
		return nil
	}
	return s.store.table
}

// open returns the store, or why there is none.
func (s *slot) open() (*Store, error) {
	if s.store == nil {
		return nil, fmt.Errorf("table %s: %w", s.name(), s.err)
	}
	return s.store, nil
}

// Errors about the choice of a table. Their texts list the tables.
var (
	ErrNoTable    = errors.New("there is no such table")
	ErrWhichTable = errors.New("the table must be named")
)

// Table describes a table.
type Table struct {
	Name    string       `json:"name"`              // of its schema
	Rows    map[Part]int `json:"rows"`              // by part
	Damaged string       `json:"damaged,omitempty"` // its damage, and what to do
	Doubts  []string     `json:"doubts,omitempty"`  // with which rows were stored in the last week

	Zone    string           `json:"zone,omitempty"`   // of its time column
	Dialect dialects.Dialect `json:"dialect,omitzero"` // how its files are written
}

// tables returns the slots that have a table, sorted by name.
func (t *Tables) tables() []*slot {
	all := slices.DeleteFunc(slices.Clone(*t.slots.Load()),
		func(s *slot) bool { return s.name() == "" })
	slices.SortStableFunc(all, func(a, b *slot) int { return cmp.Compare(a.name(), b.name()) })
	return all
}

func (t *Tables) named(name string) *slot {
	for _, s := range *t.slots.Load() {
		if s.is(name) {
			return s
		}
	}
	return nil
}

// namesOf lists tables for an error.
func namesOf(slots []*slot) string {
	var names []string
	for _, s := range slots {
		names = append(names, table.ShortName(s.name()))
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

// Find returns a table by its name. An empty name stands for the only table; before there is one,
// the error is ErrNoSchema. A schema that is set while no table has rows takes the place of earlier
// ones in this, until one of those gets rows.
func (t *Tables) Find(name string) (*Store, error) {
	s, err := t.find(name)
	if err != nil {
		return nil, err
	}
	return s.open()
}

func (t *Tables) find(name string) (*slot, error) {
	if s := t.named(name); s != nil {
		return s, nil
	}
	all := t.tables()
	switch latest := t.named(*t.latest.Load()); {
	case name != "":
		return nil, usererr.WithKind(fmt.Errorf("there is no table %q; the node has: %s",
			table.ShortName(name), namesOf(all)), ErrNoTable)
	case len(all) == 0:
		return nil, ErrNoSchema
	case len(all) == 1:
		return all[0], nil
	case latest != nil &&
		!slices.ContainsFunc(all, func(s *slot) bool { return s != latest && s.hasRows() }):
		return latest, nil
	}
	return nil, usererr.WithKind(fmt.Errorf("the node has several tables: %s", namesOf(all)),
		ErrWhichTable)
}

// Main returns what Find does for an empty name, or else the store that Open would open. It is nil
// if that could not be opened.
func (t *Tables) Main() *Store {
	if s, err := t.Find(""); err == nil {
		return s
	}
	return t.first.Load()
}

// For returns the table with the name of a schema. The error matches ErrNoTable only if there
// surely is none: the name of a damaged first table is unknown.
func (t *Tables) For(schema *schemas.Schema) (*Store, error) {
	if s := cmp.Or(t.named(schema.Name), t.nameless()); s != nil {
		return s.open()
	}
	return t.Find(schema.Name)
}

// nameless returns the first table if it could not be opened.
func (t *Tables) nameless() *slot {
	for _, s := range *t.slots.Load() {
		if s.first && s.store == nil {
			return s
		}
	}
	return nil
}

// All returns the open tables, sorted by name. The error names those that could not be opened.
func (t *Tables) All() (open []*Store, err error) {
	for _, s := range t.tables() {
		if store, damage := s.open(); damage != nil {
			err = errors.Join(err, damage)
		} else {
			open = append(open, store)
		}
	}
	return open, err
}

// List describes all tables, sorted by name.
func (t *Tables) List() []Table {
	all := []Table{}
	for _, s := range t.tables() {
		all = append(all, s.describe())
	}
	return all
}

func (s *slot) describe() Table {
	table := Table{Name: s.name(), Rows: map[Part]int{}}
	if s.store == nil {
		table.Damaged = s.err.Error()
		return table
	}
	for _, part := range Parts() {
		table.Rows[part], _ = s.store.Count(part) // it fails only for an unknown part
	}
	table.Dialect, _ = s.store.Dialect() // Damage tells
	if schema := s.store.Schema(); schema != nil {
		table.Zone = schema.Zone()
	}
	table.Damaged, table.Doubts = s.store.Damage(), s.store.importer.Warnings()
	return table
}

// Damage describes the known damage of all tables and how to repair it. It is empty if there is
// none.
func (t *Tables) Damage() string {
	var texts []string
	all := t.List()
	for _, table := range all {
		if len(all) == 1 {
			return table.Damaged
		} else if table.Damaged != "" {
			texts = append(texts, fmt.Sprintf("table %s: %s", table.Name, table.Damaged))
		}
	}
	return strings.Join(texts, "; ")
}

// Ready returns an error if the disk is full, or if all tables are broken.
func (t *Tables) Ready() (err error) {
	slots := t.tables()
	if len(slots) == 0 {
		slots = *t.slots.Load()
	}
	for _, s := range slots {
		var store *Store
		if store, err = s.open(); err == nil {
			err = store.Ready()
		}
		if err == nil {
			return nil
		}
	}
	return err
}

// Changes returns a channel that receives a value after a table changed, came or went. Only one
// goroutine may receive, from here or from any of the stores.
func (t *Tables) Changes() <-chan struct{} { return t.changed }

func (t *Tables) noteChange() {
	select {
	case t.changed <- struct{}{}:
	default: // an earlier signal is still unread
	}
}

// SetSchema sets the schema of a table as Store.SetSchema does, and makes the table if it is new.
// The schema takes the table's name. Without a name it keeps its own; it then starts no table with
// the columns of another one, because tomorrow's draft of an export has another name than today's.
// The error is ErrWhichTable in that case.
func (t *Tables) SetSchema(name string, schema *schemas.Schema) (*Store, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, renamed, err := t.target(name, schema)
	if err != nil {
		return nil, err
	}
	empty := !slices.ContainsFunc(t.tables(), (*slot).hasRows)
	s, err := t.set(known, renamed)
	if err == nil && empty && name == "" && len(t.tables()) > 1 {
		err = t.setLatest(renamed.Name)
	}
	return s, err
}

// target returns the table that a schema is for, nil if it would be new, and the schema under that
// table's name. The caller holds mu.
func (t *Tables) target(name string, schema *schemas.Schema) (*slot, *schemas.Schema, error) {
	renamed := *schema
	renamed.Name = cmp.Or(name, schema.Name)
	if err := renamed.Validate(); err != nil {
		return nil, nil, err
	}
	all, known := t.tables(), t.named(renamed.Name)
	var held *schemas.Schema
	if known != nil && known.store != nil {
		held = known.store.Schema()
	}
	if err := retention.CheckOwners(&renamed, held); err != nil {
		return nil, nil, err
	}
	empty := !slices.ContainsFunc(all, (*slot).hasRows)
	if twins := twinsOf(schema, all); known == nil && name == "" && !empty && len(twins) > 0 {
		return nil, nil, usererr.WithKind(fmt.Errorf(
			"schema %s would start a new table with the columns of table %s",
			table.ShortName(schema.Name),
			namesOf(twins)), ErrWhichTable)
	}
	return known, &renamed, nil
}

// set sets the schema of a table. It makes one if known is nil. The caller holds mu.
func (t *Tables) set(known *slot, schema *schemas.Schema) (*Store, error) {
	if s := t.nameless(); known == nil && s != nil {
		return nil, fmt.Errorf("make table %s: %s may have this name; repair or drop it first: %w",
			table.ShortName(schema.Name), s.name(), s.err)
	}
	if known = cmp.Or(known, t.unused()); known != nil {
		s, err := known.open()
		if err != nil {
			return nil, err
		}
		return s, s.SetSchema(schema)
	}
	s, err := t.make(schema)
	if err != nil {
		return nil, fmt.Errorf("make table %s: %w", table.ShortName(schema.Name), err)
	}
	return s, nil
}

func (t *Tables) make(schema *schemas.Schema) (_ *Store, err error) {
	fresh, err := t.beginTables()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, fresh.abort()) }()
	s, err := fresh.add(schema.Name)
	if err == nil {
		err = s.SetSchema(schema)
	}
	if err != nil {
		return nil, err
	}
	return s, fresh.commit()
}

// unused returns the slot of the first table if it has no schema yet.
func (t *Tables) unused() *slot {
	for _, s := range *t.slots.Load() {
		if s.first && s.name() == "" {
			return s
		}
	}
	return nil
}

// twinsOf returns the tables that read files with the same columns as a schema.
func twinsOf(schema *schemas.Schema, all []*slot) (twins []*slot) {
	for _, s := range all {
		if s.store != nil && SameColumns(s.store.Schema(), schema) {
			twins = append(twins, s)
		}
	}
	return twins
}

// SameColumns reports whether two schemas describe files with the same columns, whether they read
// or ignore them.
func SameColumns(a, b *schemas.Schema) bool { return maps.Equal(fileColumns(a), fileColumns(b)) }

func fileColumns(schema *schemas.Schema) map[string]bool {
	names := map[string]bool{}
	for _, name := range schema.Ignore {
		names[strings.ToLower(name)] = true
	}
	for _, c := range schema.Columns {
		if c.Of == "" { // others are derived
			names[strings.ToLower(c.Name)] = true
		}
	}
	return names
}

// replace takes some slots out of use and others into use, at once. The caller holds mu.
func (t *Tables) replace(old []*slot, fresh ...*slot) {
	next := slices.DeleteFunc(slices.Clone(*t.slots.Load()),
		func(s *slot) bool { return slices.Contains(old, s) })
	next = append(next, fresh...)
	t.slots.Store(&next)
	t.noteChange()
}

// Drop destroys a table, also a damaged one: its schema, its rows and their keys. It returns what
// the table had. Calls of its Store fail from then on.
func (t *Tables) Drop(name string) (Table, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, err := t.find(name)
	if err != nil {
		return Table{}, err
	}
	return t.drop(s)
}

// DropEmpty is Drop for a table without imports. For another one the error is ErrHoldsRows.
func (t *Tables) DropEmpty(ctx context.Context, name string) (Table, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, err := t.Find(name)
	if err != nil {
		return Table{}, err
	}
	tx, err := s.table.Edit(ctx) // no row may arrive from now on
	if err != nil {
		return Table{}, err
	}
	defer tx.Abort()
	if len(tx.Imports()) > 0 {
		return Table{}, usererr.WithKind(fmt.Errorf("table %s holds rows",
			table.ShortName(tx.Schema().Name)), ErrHoldsRows)
	}
	return t.drop(t.named(tx.Schema().Name))
}

func (t *Tables) drop(s *slot) (Table, error) {
	gone := s.describe()
	if err := markDropped(s.dir); err != nil {
		return Table{}, fmt.Errorf("drop table %s: %w", gone.Name, err)
	}
	t.replace([]*slot{s})
	if err := t.destroy(s); err != nil {
		return gone, fmt.Errorf("table %s is dropped; the next start removes its files: %w",
			gone.Name, err)
	}
	return gone, nil
}

// Close releases all files.
func (t *Tables) Close() (err error) {
	for _, s := range *t.slots.Load() {
		if s.store != nil {
			err = errors.Join(err, s.store.Close())
		}
	}
	return errors.Join(err, t.unlock())
}

// ReadAs returns the settings with which the table reads a file: how, and what it remembers.
func (t Table) ReadAs(how readers.CSV) readers.CSV {
	how.Earlier = &t.Dialect
	return how
}
