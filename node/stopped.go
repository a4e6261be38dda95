package node

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/rpc/inprocess"
	"choir.example/node/store"
)

// OpenData opens only the tables of a stopped node, and its privacy ledger once a command needs it.
// It therefore works if the rest of the node is damaged, or if the node has left or moved. The
// Controller handles the commands for tables, imports, backups and the budget. Close it after use.
func OpenData(cfg Config, deps Deps) (*Controller, error) {
	dataKey, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return nil, err
	}
	tables, err := openTables(cfg, dataKey, deps.Log)
	if err != nil {
		return nil, err
	}
	err = tables.SetKeep(store.Keep{All: cfg.Keep, Tables: deps.KeepTables, Guests: cfg.KeepGuests,
		Now: deps.Now, Machine: deps.Now})
	if err != nil {
		return nil, errors.Join(err, tables.Close())
	}
	tables.SetServed(func() []*schemas.Schema { return savedSchemas(cfg) })
	routes := &dataRoutes{
		tables: tables,
		budget: sync.OnceValues(func() (*Budget, error) {
			return openBudget(cfg, dataKey, tables, deps.Now)
		}),
		log: slog.New(slog.DiscardHandler), // the caller gets all results and errors
	}
	mux := http.NewServeMux()
	routes.serve(mux)
	return controlStopped(cfg.Dir, mux, tables), nil
}

// OpenStopped opens a whole stopped node, but none of its ports. Unlike that of [OpenData], the
// Controller also handles the status, erasures, leaving and moving. Close it after use.
func OpenStopped(cfg Config, deps Deps) (*Controller, error) {
	n, err := New(cfg.withoutPorts(), deps)
	if err != nil {
		return nil, err
	}
	return controlStopped(cfg.Dir, n.controlHandler(false), n), nil
}

func controlStopped(dir string, routes http.Handler, files io.Closer) *Controller {
	return &Controller{dir: dir, stopped: files,
		http: &http.Client{Transport: inprocess.Transport{Handler: routes}}}
}

func (c Config) withoutPorts() Config {
	c.HTTP = ""
	c.GRPC = ""
	c.Health = ""
	c.Metrics = DefaultConfig().Metrics
	return c
}
