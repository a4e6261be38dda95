// Package inference implements a node's prediction server. It serves released models over HTTP and
// gRPC using the Open Inference Protocol, version 2. It also stores feedback on its predictions,
// and rows that applications send in real time, as training examples.
//
//	s, err := inference.New(cfg, deps)
//	stop := s.Start()
//	s.Swap(model, version, id) // start serving this release
package inference

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/memo"
	"choir.example/internal/platform/sockets"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/historycache"
	"choir.example/node/internal/httptoken"
	"choir.example/privacy/audit"
)

// Server serves predictions using the Open Inference Protocol, version 2, over HTTP and, on a
// separate port, over gRPC. It serves one release of each model and replaces it atomically, so each
// request is handled by a single release.
type Server struct {
	listener        net.Listener // nil if no port is open
	http            *http.Server
	grpc            *grpcServer // nil if not configured
	deps            Deps
	remote          bool     // true if other machines can reach the server
	requireToken    *bool    // see Config.RequireToken
	origins         []string // allowed web origins
	token           token
	predictToken    token
	secondTokens    atomic.Pointer[tokenPair] // see AcceptToken
	recent          *recentPredictions
	images          imageLimiter
	bodies, batches memoryLimiter
	stats           servingStats
	// held during batch prediction, so that only one batch runs at a time
	scoring *semaphore.Weighted
	// current maps each model name to its served release. Writers replace the whole map with a
	// modified copy, so readers need no lock.
	current     atomic.Pointer[map[string]*release]
	inFlight    atomic.Int64 // number of predictions in progress
	generations generationQueue
	// recommenders is the number of served recommender models. The row limit Deps.HistoryRows is
	// divided among them.
	recommenders atomic.Int64
	historyRows  atomic.Int64 // see readHistoryRows
	maintenance  maintenance

	mu      sync.Mutex // guards `skipped`, and serialises updates of `current`
	skipped map[string]uint64

	recalled sync.Map // maps a model name to the version that was last recalled
	// recalledBlobs holds the hex id of each recalled file, so that its generations stop even if
	// another release has replaced it since they began.
	recalledBlobs sync.Map
	tableLocks    sync.Map // maps a table's name to its *tableLock
}

// release holds a served model and its serving state.
type release struct {
	model *model.Model
	// outline is a copy of the model without its parameters. Cached predictions refer to this copy,
	// so that they do not keep an old release's parameters in memory.
	outline *model.Model
	version uint64
	digest  string
	// idPrefix is a short hash of the model name and version. Every prediction id of this release
	// starts with it.
	idPrefix  [audit.MarkSize]byte
	predictor *predictor.Release
	cost      batchCost
	replies   Replies
	fixedMix  bool // a copy of Deps.FixedMix
	// encode replaces the texts in rows with vectors. It is a copy of Deps.Encode, and may be nil.
	encode          func(*schemas.Schema, []schemas.Row) (int, error)
	histories       *histories
	catalogue       *servedCatalogue // nil unless the model is a recommender
	historyFeatures *historyFeatures
	outputSpecs     []task.Tensor // names, types and widths of the model's outputs, without data
	// counts the rows whose predicted probability reached the job's alert threshold
	alerts prometheus.Counter
	// unseen counts the unknown input values in requests. If the model's next release has the same
	// schema, it continues to use this counter.
	unseen *unseenCounter
	// `extended` caches the combination of the release's schema and the table's schema. The server
	// needs this combined schema to store complete rows when feedback arrives.
	extended extendedSchema

	// toStore and extendedToStore cache the conversions of a prediction's rows to the table's
	// schema, for storing feedback. The first converts from the release's schema, and the second
	// from the combined schema in the `extended` field.
	toStore, extendedToStore conversionCache

	// format caches the table's settings for parsing times and categories. Each request checks that
	// the cached settings are up to date.
	format atomic.Pointer[inputFormat]
	guests memo.Last[*schemas.Schema, *schemas.Schema] // see inputs.guests
}

// ModelInUse describes a release that the server is serving.
type ModelInUse struct {
	Name    string `json:"name"`    // model name
	Version uint64 `json:"version"` // release version, starting at 1
	Variant string `json:"variant"` // float32, int8, pruned-int8, student or student-int8
	Digest  string `json:"digest"`  // blob id of the model file, in hex
}

// New creates a server and opens its ports. Call Start to begin serving. If Config.HTTP is empty,
// no ports are opened and the server is reachable only through Handler.
func New(cfg Config, deps Deps) (*Server, error) {
	if err := cfg.checkKey(); err != nil {
		return nil, err
	}
	if deps.Histories == nil {
		deps.Histories = &historycache.Cache{}
	}
	s := &Server{deps: deps, recent: newRecentPredictions(),
		skipped: map[string]uint64{}, scoring: semaphore.NewWeighted(1)}
	s.recent.maxBytes, s.images = deps.RememberedBytes, newImageLimiter(readers.Room{}.Bytes())
	s.bodies, s.batches = newMemoryLimiters(deps.RequestBytes)
	s.current.Store(&map[string]*release{})
	s.maintenance.due = make(chan struct{}, 1)
	s.readHistoryRows()
	if cfg.HTTP == "" {
		// No port is open, so requests can arrive only through Handler, which adds the token
		// itself. The token therefore does not need to be secret.
		s.token = "in-process"
		return s, nil
	}
	loopback, err := IsLoopbackAddress(cfg.HTTP)
	if err != nil {
		return nil, err
	}
	s.remote, s.requireToken = !loopback, cfg.RequireToken
	if s.origins, err = parseOrigins(cfg.Origins); err != nil {
		return nil, err
	}
	own, err := httptoken.Open(cfg.Dir, deps.Rand)
	if err != nil {
		return nil, err
	}
	s.token = token(own)
	s.predictToken = token(httptoken.ForPredictions(own))
	if err := httptoken.SaveForPredictions(cfg.Dir, own); err != nil { // a full disk must not stop serving
		deps.Log.Warn("cannot write the prediction token", "error", err)
	}
	s.AcceptToken(httptoken.Former(cfg.Dir, own))
	s.http = &http.Server{Handler: s.handler(), ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: maxHeaderBytes}
	if cfg.Certificate != "" {
		pair, err := tls.LoadX509KeyPair(cfg.Certificate, cfg.Key)
		if err != nil {
			return nil, fmt.Errorf("load the prediction server's certificate and key: %w", err)
		}
		s.http.TLSConfig = &tls.Config{Certificates: []tls.Certificate{pair},
			MinVersion: tls.VersionTLS12}
	}
	if s.listener = deps.Listener; s.listener == nil {
		s.listener, err = net.Listen("tcp", cfg.HTTP)
	}
	if err != nil {
		return nil, fmt.Errorf("listen for predictions on %s (is the port in use?): %w", cfg.HTTP, err)
	}
	s.listener = sockets.Bound(s.listener)
	if cfg.GRPC != "" {
		if s.grpc, err = s.listenGRPC(cfg.GRPC); err != nil {
			return nil, errors.Join(err, s.listener.Close())
		}
	}
	return s, nil
}

// Handler returns an HTTP handler for callers in this process. It requires no token, so never
// expose it on a network port.
func (s *Server) Handler() http.Handler {
	routes := s.handler()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.Host = "localhost"
		r.Header.Set("Authorization", "Bearer "+string(s.token))
		routes.ServeHTTP(w, r)
	})
}

// Address returns the address of the HTTP port, or "" if no port is open.
func (s *Server) Address() string {
	if s.listener == nil {
		return ""
	}
	return s.listener.Addr().String()
}

// Close closes the ports of a server that was not started.
func (s *Server) Close() error {
	if s.listener == nil {
		return nil
	}
	if s.grpc == nil {
		return CloseListener(s.listener)
	}
	return errors.Join(CloseListener(s.listener), CloseListener(s.grpc.listener))
}

// serve serves HTTP until the server is shut down.
func (s *Server) serve() error {
	if s.http.TLSConfig != nil {
		return s.http.ServeTLS(s.listener, "", "")
	}
	return s.http.Serve(s.listener)
}

// Start serves until the returned function is called.
func (s *Server) Start() (stop func()) {
	stops := []func(){s.maintainIndexes()}
	if s.listener != nil {
		stops = append(stops, StartHTTP(s.deps.Log, "prediction server", s.http, s.serve))
	}
	if s.grpc != nil {
		stops = append(stops, s.grpc.start())
	}
	return func() {
		for _, stop := range slices.Backward(stops) {
			stop()
		}
	}
}

// StartHTTP runs the `serve` callback in the background, and returns a function that stops the
// server. That function gives requests in progress two seconds to finish.
func StartHTTP(log *slog.Logger, what string, h *http.Server, serve func() error) (stop func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := serve(); !errors.Is(err, http.ErrServerClosed) {
			log.Error(what+" stopped", "error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		if h.Shutdown(ctx) != nil {
			_ = h.Close() // abort requests that have not finished
		}
		<-done
	}
}

// CloseListener closes a listener. It returns nil if the listener is already closed.
func CloseListener(l net.Listener) error {
	if err := l.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// These constants give predictions priority over training. Training runs for one time slice
// (trainingSlice), and then pauses until no prediction is in progress. The pause has a time limit
// (trainingWaits), so that training still makes progress under heavy load.
const (
	trainingSlice = 500 * time.Microsecond
	trainingWaits = 4 * time.Millisecond
)

// Pauser returns a function that training calls before each step to give priority to predictions.
func (s *Server) Pauser() func() {
	last := time.Now()
	return func() {
		if time.Since(last) < trainingSlice {
			return
		}
		runtime.Gosched()
		for begin := time.Now(); s.inFlight.Load() > 0 && time.Since(begin) < trainingWaits; {
			time.Sleep(50 * time.Microsecond)
		}
		last = time.Now()
	}
}

// models returns the served releases by model name. Callers must not modify the map.
func (s *Server) models() map[string]*release { return *s.current.Load() }

// Version returns the served version of a model. ok is false if the model is not being served.
func (s *Server) Version(name string) (version uint64, ok bool) {
	m, ok := s.models()[name]
	if !ok {
		return 0, false
	}
	return m.version, true
}

// Model returns the served model with the given name, and its release version. It returns nil if
// there is no such model.
func (s *Server) Model(name string) (m *model.Model, version uint64) {
	r, ok := s.models()[name]
	if !ok {
		return nil, 0
	}
	return r.model, r.version
}

// Predictor returns a predictor for m. If m is being served, it returns the server's own predictor,
// which avoids a second copy of the weights.
func (s *Server) Predictor(m *model.Model) task.Predictor {
	if r := s.models()[m.Name]; r != nil && r.model == m {
		return r.predictor.Predictor()
	}
	return m.Predictor()
}

// InUse returns the served releases, sorted by name.
func (s *Server) InUse() []ModelInUse {
	out := []ModelInUse{}
	models := s.models()
	for _, name := range slices.Sorted(maps.Keys(models)) {
		m := models[name]
		out = append(out, ModelInUse{name, m.version, m.model.Variant, m.digest})
	}
	return out
}

// SelfTest checks that a release's predictions for synthetic rows are finite.
func (s *Server) SelfTest(m *model.Model) error {
	r, err := predictor.New(m)
	if err != nil {
		return err
	}
	return r.SelfTest()
}

// Swap starts serving a release, replacing the model's current one. The release must have passed
// SelfTest.
func (s *Server) Swap(m *model.Model, version uint64, id [32]byte) {
	release := &release{model: m, version: version, digest: hex.EncodeToString(id[:]),
		replies: s.deps.Replies, encode: s.deps.Encode, idPrefix: audit.Mark(m.Name, version)}
	release.outline = &model.Model{Name: m.Name, Variant: m.Variant, Schema: m.Schema}
	release.cost = costOf(m)
	release.fixedMix = s.deps.FixedMix
	// The error can be ignored, because the release has passed SelfTest, which makes the same call.
	release.predictor, _ = predictor.New(m)
	release.outputSpecs = release.describeOutputs()
	release.catalogue = s.newServedCatalogue(release)
	// For a recommender, load the customers' past items. Do this as late as possible. If a row is
	// stored between now and the moment when serving starts, they must be updated again.
	release.histories = s.newHistories(m)
	release.historyFeatures = s.newHistoryFeatures(m.Schema)
	defer release.histories.update(noPause)
	s.mu.Lock()
	defer s.mu.Unlock()
	next := maps.Clone(s.models())
	release.unseen = new(unseenCounter)
	if before := next[m.Name]; before != nil && before.model.Schema.Digest() == m.Schema.Digest() {
		release.unseen = before.unseen
	}
	if before := next[m.Name]; before != nil {
		defer before.histories.retire()
	}
	next[m.Name] = release
	// Create the model's Prometheus counter now, with the value 0, so that monitoring sees the
	// first prediction as an increase.
	s.deps.Metrics.predictions.WithLabelValues(m.Name)
	release.alerts = s.deps.Metrics.alerts.WithLabelValues(m.Name)
	s.current.Store(&next)
	s.warnUnusedReplies()
}

// Skip marks a version of a model as unusable on this node. The Versions method then reports that
// version as if it were being served, so the node does not download it again.
func (s *Server) Skip(name string, version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.skipped[name] = max(s.skipped[name], version)
}

// Versions returns the newest version of each model that the node does not need to download. That
// version is either being served or was marked as unusable by Skip.
func (s *Server) Versions() map[string]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := maps.Clone(s.skipped)
	for name, m := range s.models() {
		out[name] = max(out[name], m.version)
	}
	return out
}
