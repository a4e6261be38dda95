package localnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Data gives access to a node's data, through the control socket if the node is running, and
// directly in its store otherwise. The methods match those of node.Controller.
type Data interface {
	// WithTable selects a table by name. An empty name selects the node's only table.
	WithTable(name string) Data
	Tables(ctx context.Context) ([]store.Table, error)
	Drop(ctx context.Context) (store.Table, error)
	DropEmpty(ctx context.Context) (store.Table, error)
	SetSchema(ctx context.Context, s *schemas.Schema) error
	SetDialect(ctx context.Context, d dialects.Dialect) error
	Schema(ctx context.Context) (*schemas.Schema, error)
	SchemaToShare(ctx context.Context) (*schemas.Schema, error)
	DeclaredSchema(ctx context.Context) (*schemas.Schema, error)
	List(ctx context.Context) ([]node.Import, error)
	Delete(ctx context.Context, id string) (node.Import, error)
	Import(ctx context.Context, file io.Reader, src node.Source) (node.Imported, error)
	ImportIDX(ctx context.Context, images io.Reader, length int64, labels io.Reader,
		src node.Source) (node.Imported, error)
	DryRun(ctx context.Context, schema *schemas.Schema, file, labels io.Reader,
		src node.Source) (node.Imported, error)
	NoteRefusal(ctx context.Context, kind importlog.Kind) error
	Complete(ctx context.Context, until time.Time) (matured int, err error)
	ChangeUnavailable(ctx context.Context, c unavailable.Change) (*unavailable.List, error)
	// Budget opens the privacy ledger. Backups and restores include the ledger only after this
	// call.
	Budget() (Budget, error)
	Backup(ctx context.Context, w io.Writer, lock seal.Lock) error
	BackupSound(ctx context.Context, w io.Writer, lock seal.Lock) ([]store.Loss, error)
	Repair(ctx context.Context, dryRun bool) ([]store.Repair, error)
	Restore(ctx context.Context, file io.Reader, unlock seal.Unlock,
		size int64) ([]node.Import, error)
}

// OpenData opens the node's data. The caller must call the returned function to close it.
func (n Flag) OpenData(
	ctx context.Context, t *cli.Terminal,
) (h Data, done func() error, err error) {
	file, err := n.ReadConfig()
	if err != nil {
		return nil, nil, err
	}
	control, err := connect(ctx, file.Dir, func() (err error) {
		h, done, err = openStore(t, file)
		return err
	})
	if control != nil {
		return runningNode{control}, func() error { return nil }, nil
	}
	// A move may have begun while this command waited for the directory's lock.
	if moved := n.checkNotMoved(file); moved != nil && err == nil {
		return nil, nil, errors.Join(moved, done())
	}
	return h, done, err
}

// ResolveTable converts a table name typed by the user to the name under which the node stores the
// table. A name in a non-Latin script is usually stored as an ASCII identifier (see package
// `names`). ResolveTable returns that identifier if the node has a table with the identifier and
// none with the typed name. Otherwise it returns the name unchanged.
func ResolveTable(ctx context.Context, h Data, name string) string {
	id := names.Resolve(name)
	if id == name {
		return name
	}
	// An error is ignored here, because the command's next request to the node will report it.
	tables, _ := h.Tables(ctx)
	exists := func(name string) bool {
		return slices.ContainsFunc(tables, func(t store.Table) bool { return t.Name == name })
	}
	if exists(id) && !exists(name) {
		return id
	}
	return name
}

// openStore opens the data of a stopped node.
func openStore(t *cli.Terminal, file File) (h Data, done func() error, err error) {
	box, err := node.DataKey(file.Dir, func(keys string) (*seal.Box, error) {
		if _, err := os.Stat(keys); err != nil {
			return nil, usererr.WithHint(fmt.Errorf("node directory not found: %w", err),
				"enrol the node first, or pass its configuration with --config")
		}
		return daemon.NewKeyring(t, file.UnsealKeys).Open(keys)
	})
	if err != nil {
		return nil, nil, err
	}
	undo := file.LimitMemory()
	tables, err := store.OpenTablesLogged(file.Dir, box, slog.New(slog.NewTextHandler(t.Err, nil)))
	if err != nil {
		undo()
		return nil, nil, err
	}
	done = func() error {
		defer undo()
		return tables.Close()
	}
	err = tables.SetKeep(store.Keep{All: file.Keep, Tables: file.KeepTables, Guests: file.KeepGuests,
		Now: clock.Now, Machine: clock.Now})
	if err != nil {
		return nil, nil, errors.Join(err, done())
	}
	tables.SetServed(func() []*schemas.Schema { return node.SavedSchemas(file.Config()) })
	openBudget := sync.OnceValues(func() (*node.Budget, error) {
		return node.OpenBudget(file.Config(), box, tables, clock.Now)
	})
	return stoppedStore{tables: tables, policy: file.Policy, openBudget: openBudget}, done, nil
}

// runningNode implements Data for a running node.
type runningNode struct{ *node.Controller }

func (r runningNode) WithTable(name string) Data { return runningNode{r.Table(name)} }

func (r runningNode) Budget() (Budget, error) { return r.Controller, nil }

// stoppedStore implements Data for a stopped node.
type stoppedStore struct {
	tables *store.Tables
	name   string // name of the selected table; empty means the node's only table
	policy node.Policy

	openBudget func() (*node.Budget, error)
}

func (s stoppedStore) WithTable(name string) Data {
	s.name = name
	return s
}

func (s stoppedStore) Budget() (Budget, error) { return s.openBudget() }

func (s stoppedStore) Tables(context.Context) ([]store.Table, error) { return s.tables.List(), nil }

func (s stoppedStore) Drop(context.Context) (store.Table, error) {
	return s.tables.Drop(s.name)
}

func (s stoppedStore) DropEmpty(ctx context.Context) (store.Table, error) {
	return s.tables.DropEmpty(ctx, s.name)
}

func (s stoppedStore) SetSchema(_ context.Context, schema *schemas.Schema) error {
	_, err := s.tables.SetSchema(s.name, schema)
	return err
}

func (s stoppedStore) SetDialect(ctx context.Context, d dialects.Dialect) error {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return err
	}
	return table.SetDialect(ctx, d)
}

func (s stoppedStore) SchemaToShare(context.Context) (*schemas.Schema, error) {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return nil, err
	}
	return table.SchemaToShare()
}

func (s stoppedStore) DeclaredSchema(context.Context) (*schemas.Schema, error) {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return nil, err
	}
	return table.DeclaredSchema(), nil
}

func (s stoppedStore) Schema(context.Context) (*schemas.Schema, error) {
	table, err := s.tables.Find(s.name)
	if errors.Is(err, store.ErrNoSchema) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return table.Schema(), nil
}

func (s stoppedStore) List(context.Context) ([]node.Import, error) {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return nil, err
	}
	return table.List(), nil
}

func (s stoppedStore) Delete(_ context.Context, id string) (node.Import, error) {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return node.Import{}, err
	}
	return table.Delete(id)
}

func (s stoppedStore) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (node.Imported, error) {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return node.Imported{}, err
	}
	src.OnlyEqualOverlaps = (s.policy.Protect != "" || s.policy.Epsilon > 0) && s.policy.User == ""
	return table.Import(ctx, file, src)
}

func (s stoppedStore) ImportIDX(
	ctx context.Context, images io.Reader, length int64, labels io.Reader, src node.Source,
) (node.Imported, error) {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return node.Imported{}, err
	}
	src.OnlyEqualOverlaps = (s.policy.Protect != "" || s.policy.Epsilon > 0) && s.policy.User == ""
	return table.ImportIDX(ctx, io.LimitReader(images, length), labels, src)
}

func (s stoppedStore) NoteRefusal(ctx context.Context, kind importlog.Kind) error {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return err
	}
	return table.NoteRefusal(ctx, kind)
}

func (s stoppedStore) Complete(ctx context.Context, until time.Time) (int, error) {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return 0, err
	}
	return table.Complete(ctx, until)
}

func (s stoppedStore) ChangeUnavailable(
	ctx context.Context, c unavailable.Change,
) (*unavailable.List, error) {
	table, err := s.tables.Find(s.name)
	if err != nil {
		return nil, err
	}
	return table.ChangeUnavailable(ctx, c)
}

func (s stoppedStore) DryRun(
	ctx context.Context, schema *schemas.Schema, file, labels io.Reader, src node.Source,
) (node.Imported, error) {
	src.OnlyEqualOverlaps = (s.policy.Protect != "" || s.policy.Epsilon > 0) && s.policy.User == ""
	return s.tables.DryRun(ctx, s.name, schema, file, labels, src)
}

func (s stoppedStore) Backup(ctx context.Context, w io.Writer, lock seal.Lock) error {
	return s.tables.Backup(ctx, s.name, w, lock)
}

func (s stoppedStore) BackupSound(
	ctx context.Context, w io.Writer, lock seal.Lock,
) (lacks []store.Loss, err error) {
	err = s.tables.BackupSound(ctx, s.name, w, lock, func(l store.Loss) { lacks = append(lacks, l) })
	return lacks, err
}

func (s stoppedStore) Repair(ctx context.Context, dryRun bool) ([]store.Repair, error) {
	return s.tables.Repair(ctx, s.name, dryRun)
}

func (s stoppedStore) Restore(
	ctx context.Context, file io.Reader, unlock seal.Unlock, _ int64,
) ([]node.Import, error) {
	b, err := s.openBudget()
	if err != nil {
		return nil, err
	}
	return b.Restore(ctx, s.name, file, unlock)
}
