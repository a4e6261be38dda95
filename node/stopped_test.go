package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

// stoppedNode returns the settings of an enrolled node that is closed.
func stoppedNode(t *testing.T) (Config, Deps) {
	p := newTestFederation(t, "test")
	n := p.node(t.TempDir(), nil, "c1")
	fedtest.Must(n.Tables().SetSchema("", nodetest.Schema(t)))
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return n.cfg, p.deps()
}

func openData(t *testing.T, cfg Config, deps Deps) *Controller {
	c := fedtest.Must(OpenData(cfg, deps))
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestTheDataOfADamagedNodeCanBeRescued(t *testing.T) {
	t.Parallel()
	cfg, deps := stoppedNode(t)
	for _, pattern := range []string{identity.File, "*/" + identity.File} {
		for _, path := range fedtest.Must(filepath.Glob(filepath.Join(cfg.Dir, pattern))) {
			nodetest.WriteFile(t, path, []byte("damaged"))
		}
	}
	if _, err := OpenStopped(cfg, deps); err == nil {
		t.Fatal("the damaged node opens")
	}
	c := openData(t, cfg, deps)
	fedtest.Must(c.Import(t.Context(), strings.NewReader(nodetest.CSV(9)), Source{Name: "a.csv"}))
	fedtest.Must(c.Repair(t.Context(), false))
	if c.CheckLedger(t.Context()) == nil {
		t.Error("nothing says that the backup lacks the ledger")
	}
	lock, unlock := nodetest.LockPair(t)
	var backup bytes.Buffer
	if err := c.Backup(t.Context(), &backup, lock); err != nil {
		t.Fatal(err)
	}
	_, other := heldNode(t)
	if got, err := other.Restore(t.Context(), &backup, unlock, 0); err != nil || got[0].Rows != 9 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestRunningAndStoppedNodesReturnAllKindsOfAnError(t *testing.T) {
	t.Parallel()
	cfg, deps := stoppedNode(t)
	n, running := heldNode(t)
	fedtest.Must(n.Tables().SetSchema("", nodetest.Schema(t)))
	stopped := openData(t, cfg, deps)
	for name, c := range map[string]*Controller{"stopped": stopped, "running": running} {
		file := "unknown," + nodetest.CSV(0)
		_, err := c.Import(t.Context(), strings.NewReader(file), Source{Name: "a.csv"})
		if !errors.Is(err, validate.ErrUnknownColumn) || !errors.Is(err, store.ErrNotImported) {
			t.Errorf("%s: %v", name, err)
		}
		broken := io.MultiReader(strings.NewReader(nodetest.CSV(3)), iotest.ErrReader(os.ErrClosed))
		_, err = c.Import(t.Context(), broken, Source{Name: "b.csv"})
		nodetest.WantError(t, err, os.ErrClosed.Error())
	}
}

// endlessRows never ends. It calls the function whenever it is read.
type endlessRows func()

func (onRead endlessRows) Read(b []byte) (int, error) {
	onRead()
	return copy(b, "1,2,red,true,true\n"), nil
}

func TestAStoppedNodeStopsReadingAFile(t *testing.T) {
	t.Parallel()
	cfg, deps := stoppedNode(t)
	c := openData(t, cfg, deps)
	_, err := c.Table("other").Import(t.Context(), endlessRows(func() {}), Source{Name: "a.csv"})
	if !errors.Is(err, store.ErrNoTable) {
		t.Errorf("a refused file: %v", err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	file := io.MultiReader(strings.NewReader(nodetest.CSV(20_000)), endlessRows(interrupt))
	if _, err := c.Import(ctx, file, Source{Name: "a.csv"}); !errors.Is(err, context.Canceled) {
		t.Errorf("an interrupted import: %v", err)
	}
	if list, err := c.List(t.Context()); err != nil || len(list) > 0 {
		t.Errorf("%v, %v", list, err)
	}
}

// mockNode serves a handler on the control socket of a new directory.
func mockNode(t *testing.T, h http.Handler) *Controller {
	dir := t.TempDir()
	held, short, err := shortPath(filepath.Join(dir, controlSocket))
	if err != nil {
		t.Fatal(err)
	}
	socket := fedtest.Must(net.Listen("unix", short))
	server := &http.Server{Handler: h}
	go server.Serve(socket)
	t.Cleanup(func() { _ = errors.Join(server.Close(), held.Close()) })
	return fedtest.Must(Control(t.Context(), dir))
}

func TestAnOlderNodeRefusesDeclarations(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	for _, route := range []string{"import", "dry-run"} {
		mux.HandleFunc("POST /v1/data/"+route, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "{}")
		})
	}
	c := mockNode(t, mux)
	fedtest.Must(c.Import(t.Context(), strings.NewReader("a\n"), Source{}))
	for _, src := range []Source{{System: "till"}, {Exports: store.ExportsRows}, {Replace: true}} {
		_, err := c.Import(t.Context(), endlessRows(func() {}), src)
		nodetest.WantError(t, err, "older version of choir; restart it")
		_, err = c.DryRun(t.Context(), nil, endlessRows(func() {}), nil, src)
		nodetest.WantError(t, err, "older version of choir; restart it")
	}
}

func TestTheRoutesOfVersion7AreServed(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	new(dataRoutes).serve(mux)
	for _, route := range []string{"schema-with-log", "import-declared", "dry-run-declared"} {
		request := fedtest.Must(http.NewRequest(http.MethodPost, "/v1/data/"+route, nil))
		if _, pattern := mux.Handler(request); pattern == "" {
			t.Errorf("%s is not served", route)
		}
	}
}

func TestAnImportWhoseNodeDiesSaysWhatToDo(t *testing.T) {
	t.Parallel()
	c := mockNode(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.CopyN(io.Discard, r.Body, 1000)
		conn, _, _ := http.NewResponseController(w).Hijack()
		_ = conn.Close()
	}))
	_, err := c.Import(t.Context(), endlessRows(func() {}), Source{Name: "a.csv"})
	nodetest.WantError(t, err, "the node stopped before it replied")
	hinted, ok := errors.AsType[*usererr.Hinted](err)
	if !ok || !strings.Contains(hinted.Hint, "again") {
		t.Errorf("no hint to repeat the import: %v", err)
	}
}
