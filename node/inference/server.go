// Package inference is a node's prediction server. It answers from released models by the Open
// Inference Protocol, version 2, over HTTP and gRPC, and turns feedback on its predictions, and
// rows that arrive as they happen, into training examples.
//
//	s, err := inference.New(cfg, deps)
//	stop := s.Start()
//	s.Swap(model, version, id) // answers from this release from now on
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

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/privacy/audit"
)

// Server answers prediction requests by the Open Inference Protocol, version 2, over HTTP and, on
// another port, over gRPC. It has one release for each model and replaces it atomically, so one
// release answers a whole request.
type Server struct {
	listener        net.Listener // nil without a port
	http            *http.Server
	grpc            *grpcServer // nil if not configured
	deps            Deps
	remote          bool     // reachable from other machines
	requireToken    bool     // on loopback, too
	origins         []string // of allowed web pages
	token           token
	recent          *recentPredictions
	images          imageLimiter
	bodies, batches memoryLimiter
	stats           servingStats
	scoring         sync.Mutex                          // held while a batch of a file is answered
	current         atomic.Pointer[map[string]*release] // by model name; a map is never changed
	inFlight        atomic.Int64                        // running predictions
	recommenders    atomic.Int64                        // that share Deps.HistoryRows

	mu      sync.Mutex // guards skipped and changes of current
	skipped map[string]uint64

	recalled   sync.Map // by model name: the last recalled version
	tableLocks sync.Map // *feeder by the name of its table
}

// release is a released model that the server uses.
type release struct {
	model *model.Model
	// the model without its parameters, which remembered predictions must not keep in memory
	outline     *model.Model
	version     uint64
	digest      string
	idPrefix    [audit.MarkSize]byte // begins the ids of its predictions
	predictor   *predictor.Release
	cost        batchCost
	replies     Replies
	encode      func(*schemas.Schema, []schemas.Row) (int, error) // Deps.Encode
	histories   *histories
	outputSpecs []task.Tensor      // its outputs, without data
	alerts      prometheus.Counter // rows whose answer was an alert
	unseen      *unseenCounter     // of its model
	extended    extendedSchema     // for feedback

	toStore, extendedToStore conversionCache // for feedback

	format atomic.Pointer[inputFormat] // of its table, at the last request
}

// ModelInUse is a release that answers predictions.
type ModelInUse struct {
	Name    string `json:"name"`    // of the model
	Version uint64 `json:"version"` // of the release, from 1
	Variant string `json:"variant"` // float32, int8, pruned-int8, student or student-int8
	Digest  string `json:"digest"`  // blob id of the model file, in hex
}

// New opens the ports. Start serves on them. Without Config.HTTP there are none, and only Handler
// answers.
func New(cfg Config, deps Deps) (*Server, error) {
	if err := cfg.checkKey(); err != nil {
		return nil, err
	}
	s := &Server{deps: deps, recent: newRecentPredictions(),
		skipped: map[string]uint64{}}
	s.recent.maxBytes, s.images = deps.RememberedBytes, newImageLimiter(readers.Room{}.Bytes())
	s.bodies, s.batches = newMemoryLimiters(deps.RequestBytes)
	s.current.Store(&map[string]*release{})
	if cfg.HTTP == "" {
		s.token = "in-process" // no secret: only Handler reaches this server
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
	if s.token, err = openToken(cfg.Dir, deps.Rand); err != nil {
		return nil, err
	}
	s.http = &http.Server{Handler: s.handler(), ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute}
	if cfg.Certificate != "" {
		pair, err := tls.LoadX509KeyPair(cfg.Certificate, cfg.Key)
		if err != nil {
			return nil, fmt.Errorf("certificate and key of the prediction server: %w", err)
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
	if cfg.GRPC != "" {
		if s.grpc, err = s.listenGRPC(cfg.GRPC); err != nil {
			return nil, errors.Join(err, s.listener.Close())
		}
	}
	return s, nil
}

// Handler answers callers in this process, who need no token. Never serve it on a port.
func (s *Server) Handler() http.Handler {
	routes := s.handler()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.Host = "localhost"
		r.Header.Set("Authorization", "Bearer "+string(s.token))
		routes.ServeHTTP(w, r)
	})
}

// Address returns the address for HTTP, empty if there is none.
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
	if s.listener == nil {
		return func() {}
	}
	stopHTTP := StartHTTP(s.deps.Log, "prediction server", s.http, s.serve)
	if s.grpc == nil {
		return stopHTTP
	}
	stopGRPC := s.grpc.start()
	return func() {
		stopGRPC()
		stopHTTP()
	}
}

// StartHTTP serves in the background until the returned function is called, which gives running
// requests two seconds to end.
func StartHTTP(log *slog.Logger, what string, h *http.Server, serve func() error) (stop func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := serve(); !errors.Is(err, http.ErrServerClosed) {
			log.Error(what+" ended", "error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		if h.Shutdown(ctx) != nil {
			_ = h.Close() // cuts requests that did not end
		}
		<-done
	}
}

// CloseListener closes a port unless it is closed already.
func CloseListener(l net.Listener) error {
	if err := l.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// After each trainingSlice, training yields the processor and waits for running predictions. It
// waits at most trainingWaits, so that it makes progress under any load.
const (
	trainingSlice = 500 * time.Microsecond
	trainingWaits = 4 * time.Millisecond
)

// Pauser returns a function that training calls before each step, to let predictions go first.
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

// models returns the releases in use by model name. Callers must not change the map.
func (s *Server) models() map[string]*release { return *s.current.Load() }

// Version returns the version in use of a model; ok is false if there is none.
func (s *Server) Version(name string) (version uint64, ok bool) {
	m, ok := s.models()[name]
	if !ok {
		return 0, false
	}
	return m.version, true
}

// Model returns the model in use by its name, and the release's version. It is nil if there is
// none.
func (s *Server) Model(name string) (m *model.Model, version uint64) {
	r, ok := s.models()[name]
	if !ok {
		return nil, 0
	}
	return r.model, r.version
}

// Predictor returns a predictor for a model. It is the server's own while the model is in use,
// which saves a copy of the weights.
func (s *Server) Predictor(m *model.Model) task.Predictor {
	if r := s.models()[m.Name]; r != nil && r.model == m {
		return r.predictor.Predictor()
	}
	return m.Predictor()
}

// InUse returns the releases in use, sorted by name.
func (s *Server) InUse() []ModelInUse {
	out := []ModelInUse{}
	models := s.models()
	for _, name := range slices.Sorted(maps.Keys(models)) {
		m := models[name]
		out = append(out, ModelInUse{name, m.version, m.model.Variant, m.digest})
	}
	return out
}

// SelfTest checks that a release answers synthetic rows with numbers.
func (s *Server) SelfTest(m *model.Model) error {
	r, err := predictor.New(m)
	if err != nil {
		return err
	}
	return r.SelfTest()
}

// Swap makes a release the one in use for its model. The release must have passed SelfTest.
func (s *Server) Swap(m *model.Model, version uint64, id [32]byte) {
	release := &release{model: m, version: version, digest: hex.EncodeToString(id[:]),
		replies: s.deps.Replies, encode: s.deps.Encode, idPrefix: audit.Mark(m.Name, version)}
	release.outline = &model.Model{Name: m.Name, Variant: m.Variant, Schema: m.Schema}
	release.cost = costOf(m)
	release.predictor, _ = predictor.New(m) // SelfTest returns its error
	release.outputSpecs = s.deps.Replies.add(release.predictor.Outputs())
	// last, because rows that arrive before the release is in use make it read all again
	release.histories = s.newHistories(m)
	s.mu.Lock()
	defer s.mu.Unlock()
	next := maps.Clone(s.models())
	release.unseen = new(unseenCounter)
	if before := next[m.Name]; before != nil && before.model.Schema.Digest() == m.Schema.Digest() {
		release.unseen = before.unseen
	}
	next[m.Name] = release
	// start at 0, so that the first prediction is a change
	s.deps.Metrics.predictions.WithLabelValues(m.Name)
	release.alerts = s.deps.Metrics.alerts.WithLabelValues(m.Name)
	s.current.Store(&next)
	s.warnUnusedReplies()
}

// Skip remembers that a version of a model is unusable, so that Versions includes it and nobody
// fetches it again.
func (s *Server) Skip(name string, version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.skipped[name] = max(s.skipped[name], version)
}

// Versions returns the newest version of each model that is in use or skipped.
func (s *Server) Versions() map[string]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := maps.Clone(s.skipped)
	for name, m := range s.models() {
		out[name] = max(out[name], m.version)
	}
	return out
}
