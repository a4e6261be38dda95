package mobile

import (
	"context"
	"errors"
	"net/http"

	"choir.example/internal/protocol/device"
	"choir.example/node"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/policy"
	"choir.example/node/store"

	"github.com/prometheus/client_golang/prometheus"
)

// instance is an open directory. Enrol, Erase and Leave replace it, so no cache outlives them.
type instance struct {
	node    *node.Node // nil unless the node is enrolled
	tables  *store.Tables
	handler http.Handler
	close   func() error

	ended chan struct{} // closed when the node has stopped
	err   error         // why it stopped; valid once `ended` is closed
}

func (in *instance) checkEnrolled() error {
	if in.node == nil {
		return ErrNotEnrolled
	}
	return nil
}

// open opens the directory in a mode, such as paused. Unless `unenrolled` is true, the directory
// must contain an enrolled node.
func (s settings) open(mode func(*node.Node), unenrolled bool) (*instance, error) {
	if err := identity.CheckKind(s.Dir, nil, s.Device); err != nil {
		return nil, err
	}
	left, err := node.FinishLeaving(context.Background(), s.Dir)
	if err != nil {
		return nil, err
	}
	in, err := s.start(mode)
	switch {
	case left == nil && !errors.Is(err, ErrNotEnrolled):
		return in, err
	case left != nil && device.IsName(left.Node) != s.Device:
		return nil, identity.ErrKind
	case !unenrolled:
		return nil, withCode(CodeNotEnrolled, err)
	}
	return s.openUnenrolled()
}

// start runs an enrolled node in the background.
func (s settings) start(mode func(*node.Node)) (*instance, error) {
	started, deps := make(chan struct{}), s.deps()
	deps.Observe.Started = func() { close(started) }
	inner, err := node.New(s.config(), deps)
	if err != nil {
		return nil, err
	}
	mode(inner)
	run := inner.Run
	if s.Device {
		run = inner.Serve
	}
	ctx, stop := context.WithCancel(context.Background())
	in := &instance{node: inner, tables: inner.Tables(), handler: inner.Handler(),
		ended: make(chan struct{})}
	in.close = func() error {
		stop()
		<-in.ended
		return errors.Join(in.err, inner.Close())
	}
	go func() {
		defer close(in.ended)
		in.err = run(ctx)
	}()
	select {
	case <-started:
		return in, nil
	case <-in.ended:
		return nil, in.close()
	}
}

// openUnenrolled opens only the tables, behind a prediction server that has no models.
func (s settings) openUnenrolled() (*instance, error) {
	deps := s.deps()
	key, err := node.DataKey(s.Dir, deps.Keys)
	if err == nil && s.Device {
		err = identity.MarkDevice(s.Dir)
	}
	if err != nil {
		return nil, err
	}
	tables, err := store.OpenTablesLogged(s.Dir, key, deps.Log)
	if err != nil {
		return nil, err
	}
	tables.IgnoreSplitBy(s.Device)
	server, err := inference.New(inference.Config{}, inference.Deps{Log: deps.Log, Now: deps.Now,
		Rand: deps.Rand, Tables: tables, Metrics: inference.NewMetrics(prometheus.NewRegistry()),
		NeedKeys: policy.Rules(s.Policy).NeedsKeys()})
	err = errors.Join(err, erasure.FinishWipe(s.Dir, key, tables, deps.Log),
		tables.SetKeep(store.Keep{All: s.config().Keep, Guests: s.config().KeepGuests,
			Now: deps.Now, Machine: deps.Now}))
	if err != nil {
		return nil, errors.Join(err, tables.Close())
	}
	mux := http.NewServeMux()
	mux.Handle("/", server.Handler())
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
		inference.Reply(w, http.StatusOK, unenrolledStatus(tables))
	})
	eraser := &erasure.Eraser{Tables: tables, Server: server, Log: deps.Log, Now: deps.Now,
		Busy: func() bool { return false }}
	stopExpiry := eraser.Start(context.Background())
	return &instance{tables: tables, handler: mux, close: func() error {
		stopExpiry()
		return tables.Close()
	}}, nil
}

func unenrolledStatus(tables *store.Tables) *node.Status {
	s := &node.Status{Running: true, NotReady: ErrNotEnrolled.Error(), Tables: tables.List(),
		Damaged: tables.Damage(), Rows: map[store.Part]int{}, Models: []inference.ModelInUse{}}
	for _, table := range s.Tables {
		for part, rows := range table.Rows {
			s.Rows[part] += rows
		}
	}
	return s
}
