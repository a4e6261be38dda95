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

// Tables holds all private rows of a node, in one Store per schema name. Each table has its own
// files, so damage to one table does not affect the others. Tables is safe for concurrent use. Only
// one process at a time may open a node's tables.
//
//	tables, err := store.OpenTables(dir, dataKey)
//	visits, err := tables.SetSchema("", schema)
//	_, err = visits.Import(ctx, file, store.Source{Name: "visits.csv"})
type Tables struct {
	dir    string
	key    *seal.Box
	log    *slog.Logger // may be nil
	unlock func() error
	// changed is signalled when any table changes. All stores share this channel.
	changed chan struct{}
	// slots has one element per table directory. Writers replace the slice instead of modifying it.
	slots atomic.Pointer[[]*slot]
	// `first` is the store whose files are directly in the node's directory, not in a subdirectory.
	// It is nil if that store could not be opened.
	first  atomic.Pointer[Store]
	latest atomic.Pointer[string] // name of the default table; see Find

	// policy holds the erasure and retention rules, which all tables share.
	policy *table.Policy
	// `served` is a callback that returns the schemas of the releases that the node serves. It is
	// nil until SetServed is called.
	served func() []*schemas.Schema
	// ledger is the privacy ledger to include in backups and restores. It is nil until SetLedger is
	// called.
	ledger    Ledger
	receipts  func() []byte // nil until SetReceipts is called
	httpToken func() string // nil until SetHTTPToken is called

	onlyEqualOverlaps bool // see SetOnlyEqualOverlaps

	mu sync.Mutex // held while creating, dropping or restoring tables, and during erasure

	// sweeping is locked while Expire removes rows that are past their retention period.
	sweeping sync.Mutex
	// swept is the result of the last call of Expire. It is nil before the first call.
	swept atomic.Pointer[[]Expiry]
}

// slot represents a directory that holds the files of one table.
type slot struct {
	dir   string
	first bool   // true if dir is the node's directory
	store *Store // nil if the table could not be opened
	err   error  // the error from opening the store
}

// name returns the table's name, which is the name of its schema. It returns "" if the store has no
// schema yet. If the store could not be opened, the name is derived from its directory.
func (s *slot) name() string {
	if s.store == nil {
		return s.nameOfDir()
	}
	if schema := s.store.Schema(); schema != nil {
		return schema.Name
	}
	return ""
}

// is reports whether this directory holds the named table.
func (s *slot) is(name string) bool {
	return name != "" && (s.name() == name || s.store == nil && s.name() == pathName(name))
}

func (s *slot) hasRows() bool { return s.store == nil || len(s.store.List()) > 0 }

// table returns the table in this directory, or nil if the table could not be opened.
func (s *slot) table() *table.Table {
	if s.store == nil {
		return nil
	}
	return s.store.table
}

// open returns the store in this directory. If the store could not be opened earlier, open returns
// that error.
func (s *slot) open() (*Store, error) {
	if s.store == nil {
		return nil, fmt.Errorf("table %s: %w", s.name(), s.err)
	}
	return s.store, nil
}

// Errors that occur when a table is selected by name. Use errors.Is to check for them, because the
// returned errors also list the relevant tables.
var (
	ErrNoTable    = errors.New("there is no such table")
	ErrWhichTable = errors.New("a table name is required")
)

// Table is a summary of a table, as returned by Tables.List.
type Table struct {
	Name     string       `json:"name"`              // name of the table's schema
	Rows     map[Part]int `json:"rows"`              // number of rows by split
	Damaged  string       `json:"damaged,omitempty"` // known damage, and how to repair it
	Warnings []string     `json:"doubts,omitempty"`  // validation warnings from the last week
	// Waiting is the number of rows whose outcome is not known yet. They are not counted in Rows.
	Waiting int `json:"waiting,omitempty"`

	Zone    string           `json:"zone,omitempty"`   // time zone of the time column
	Dialect dialects.Dialect `json:"dialect,omitzero"` // format options of imported files
}

// tables returns the node's tables, sorted by name. It omits a store that has no schema yet.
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

// namesOf formats the names of the tables for an error message.
func namesOf(slots []*slot) string {
	var names []string
	for _, s := range slots {
		names = append(names, table.ShortName(s.name()))
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

// Find returns the named table. An empty name selects the default table, which is normally the
// node's only table. If there is no table yet, the error is ErrNoSchema.
//
// If several tables were created before any of them had rows, the default is the one whose schema
// was set last. It stays the default until another table gets rows.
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
		return nil, usererr.WithKind(fmt.Errorf("there is no table %q; available tables: %s",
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

// Main returns the default table (see Find) if there is one. Otherwise it returns the store whose
// files are directly in the node's directory, or nil if that store could not be opened.
func (t *Tables) Main() *Store {
	if s, err := t.Find(""); err == nil {
		return s
	}
	return t.first.Load()
}

// For returns the table that has the same name as the given schema. It returns ErrNoTable only if
// that table certainly does not exist.
//
// The node's first table may be too damaged to open. Its name is then unknown, so it could be the
// requested table. If no other table matches, the error is therefore the one from opening the
// damaged table.
func (t *Tables) For(schema *schemas.Schema) (*Store, error) {
	if s := cmp.Or(t.named(schema.Name), t.nameless()); s != nil {
		return s.open()
	}
	return t.Find(schema.Name)
}

// nameless returns the table whose name is unknown, or nil if there is none. Only the node's first
// table can have an unknown name, and only if it could not be opened.
func (t *Tables) nameless() *slot {
	for _, s := range *t.slots.Load() {
		if s.first && s.store == nil {
			return s
		}
	}
	return nil
}

// All returns the open tables, sorted by name. The error lists any tables that could not be opened.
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

// CatalogueBytes returns the memory that the tables' catalogues occupy.
func (t *Tables) CatalogueBytes() (bytes int64) {
	open, _ := t.All() // a damaged table has no catalogue in memory
	for _, s := range open {
		bytes += s.Catalogue().Bytes()
	}
	return bytes
}

// List returns a summary of every table, sorted by name.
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
		// Count fails only for an unknown split, so its error is ignored.
		table.Rows[part], _ = s.store.Count(part)
	}
	// The error is ignored here, because the call of Store.Damage below reports it.
	table.Dialect, _ = s.store.Dialect()
	if schema := s.store.Schema(); schema != nil {
		table.Zone = schema.Zone()
	}
	table.Waiting = s.store.table.State().Waiting()
	table.Damaged, table.Warnings = s.store.Damage(), s.store.importer.Warnings()
	return table
}

// Damage describes the known damage in all tables and how to repair it. It returns "" if no damage
// is known.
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

// Ready returns an error if the disk is full or no table is usable.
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

// SetOnlyEqualOverlaps sets Source.OnlyEqualOverlaps for all imports, whoever starts them. Call it
// before the first import.
func (t *Tables) SetOnlyEqualOverlaps(only bool) { t.onlyEqualOverlaps = only }

// restrict applies the node's rules to a source. t may be nil.
func (t *Tables) restrict(src Source) Source {
	src.OnlyEqualOverlaps = src.OnlyEqualOverlaps || t != nil && t.onlyEqualOverlaps
	return src
}

// Changes returns a channel that is signalled when a table is changed, created or dropped. The
// stores share this channel, and only one goroutine may receive from it.
func (t *Tables) Changes() <-chan struct{} { return t.changed }

func (t *Tables) noteChange() {
	select {
	case t.changed <- struct{}{}:
	default: // the receiver has not yet read an earlier signal
	}
}

// SetSchema sets the schema of the table called `name`, as Store.SetSchema does, and creates that
// table if necessary. The schema is renamed to match the table.
//
// An empty `name` selects the table that has the schema's name. If that table does not exist but
// another one has the same columns, SetSchema returns ErrWhichTable. This prevents accidental
// duplicate tables, because schemas drafted from daily exports have a different name each day.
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

// target returns the table that SetSchema should change, or nil if that table does not exist yet.
// It also returns a copy of the schema, renamed to match the table. The caller must hold t.mu.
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
			"schema %s would create a new table with the same columns as table %s",
			table.ShortName(schema.Name),
			namesOf(twins)), ErrWhichTable)
	}
	return known, &renamed, nil
}

// set changes the schema of the existing table `known`. If `known` is nil, it creates a new table
// with the schema. The caller must hold t.mu.
func (t *Tables) set(known *slot, schema *schemas.Schema) (*Store, error) {
	if s := t.nameless(); known == nil && s != nil {
		return nil, fmt.Errorf("create table %s: the unreadable table in %s may have the same name; "+
			"repair or drop it first: %w",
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
		return nil, fmt.Errorf("create table %s: %w", table.ShortName(schema.Name), err)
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

// unused returns the store in the node's own directory if that store has no schema yet, so that it
// can become a new table. Otherwise it returns nil.
func (t *Tables) unused() *slot {
	for _, s := range *t.slots.Load() {
		if s.first && s.name() == "" {
			return s
		}
	}
	return nil
}

// twinsOf returns the tables that have the same columns as the given schema; see SameColumns.
func twinsOf(schema *schemas.Schema, all []*slot) (twins []*slot) {
	for _, s := range all {
		if s.store != nil && SameColumns(s.store.Schema(), schema) {
			twins = append(twins, s)
		}
	}
	return twins
}

// SameColumns reports whether two schemas describe files with the same columns, counting ignored
// columns too.
func SameColumns(a, b *schemas.Schema) bool { return maps.Equal(fileColumns(a), fileColumns(b)) }

func fileColumns(schema *schemas.Schema) map[string]bool {
	names := map[string]bool{}
	for _, name := range schema.Ignore {
		names[strings.ToLower(name)] = true
	}
	for _, c := range schema.Columns {
		// A column that is derived from another column does not appear in the imported file.
		if c.Of == "" {
			names[strings.ToLower(c.Name)] = true
		}
	}
	return names
}

// replace atomically updates the list of tables: it removes those in `old` and adds those in
// `fresh`. The caller must hold t.mu.
func (t *Tables) replace(old []*slot, fresh ...*slot) {
	next := slices.DeleteFunc(slices.Clone(*t.slots.Load()),
		func(s *slot) bool { return slices.Contains(old, s) })
	next = append(next, fresh...)
	t.slots.Store(&next)
	t.noteChange()
}

// Drop destroys a table, even if it is damaged: its schema, its rows and their encryption keys. It
// returns a summary of the dropped table. Later calls on the table's Store fail.
func (t *Tables) Drop(name string) (Table, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, err := t.find(name)
	if err != nil {
		return Table{}, err
	}
	return t.drop(s)
}

// DropEmpty is like Drop but returns ErrHoldsRows if the table has any imports.
func (t *Tables) DropEmpty(ctx context.Context, name string) (Table, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, err := t.Find(name)
	if err != nil {
		return Table{}, err
	}
	// Hold the table's write lock, so that no rows can be added between the check below and the
	// drop.
	tx, err := s.table.Edit(ctx)
	if err != nil {
		return Table{}, err
	}
	defer tx.Abort()
	if len(tx.Imports()) > 0 {
		return Table{}, usererr.WithKind(fmt.Errorf("table %s is not empty",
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
		return gone, fmt.Errorf("table %s was dropped, but its files will not be removed until the "+
			"next start: %w",
			gone.Name, err)
	}
	return gone, nil
}

// Close closes all tables and unlocks the node's directory.
func (t *Tables) Close() (err error) {
	for _, s := range *t.slots.Load() {
		if s.store != nil {
			err = errors.Join(err, s.store.Close())
		}
	}
	return errors.Join(err, t.unlock())
}

// ReadAs returns the settings with which the table would read a file: the given settings, combined
// with the format options saved from earlier imports.
func (t Table) ReadAs(how readers.CSV) readers.CSV {
	how.Earlier = &t.Dialect
	return how
}
