package inference

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/historycache"
	"choir.example/node/internal/recorder"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Config specifies where a prediction server listens and who may use it.
type Config struct {
	Dir  string // directory that contains tokenFile, the bearer token
	HTTP string // HTTP address; if empty, no port is opened
	GRPC string // gRPC address; empty disables gRPC
	// Certificate and Key are PEM files for TLS. Set both or neither. A non-loopback address
	// requires them.
	Certificate, Key string
	Origins          string // comma-separated origins of allowed web pages
	// RequireToken says whether predictions on a loopback address need a token. If it is nil, only
	// those that read stored rows or a personal model do.
	RequireToken *bool
}

// Deps holds the dependencies that the caller provides to a prediction server.
type Deps struct {
	Log  *slog.Logger
	Now  func() time.Time
	Rand io.Reader // used to generate prediction ids and the token
	// Store is the single table in which feedback is stored. It is used only if Tables is nil.
	Store   *store.Store
	Metrics *Metrics
	Replies Replies // may be nil
	// Listener, if not nil, is used instead of listening on Config.HTTP. It is closed with the
	// server.
	Listener net.Listener
	// Tables holds the node's tables, in which the server stores feedback and the rows that clients
	// send. It may be nil.
	Tables *store.Tables
	// NeedKeys makes the server reject rows and feedback that have no value in the table's key
	// column. The key is needed to detect duplicates.
	NeedKeys bool
	// Shares splits the rows that clients send. The zero value means the table's default.
	Shares store.Shares
	// HistoryRows returns how many of a table's newest rows the server loads to look up each
	// customer's past items for recommender models. The limit is divided equally among all
	// recommenders, and may depend on the catalogues. 0 or a nil function means all rows.
	HistoryRows func() int
	// Histories holds the indexes for history features. If it is nil, the server keeps its own.
	Histories *historycache.Cache
	// Recorder writes the prediction logs of the tables. If it is nil, nothing is logged.
	Recorder *recorder.Recorder
	// RememberedBytes is the memory limit of the cache of recent predictions. The cache lets a
	// client send feedback with only a prediction's id. If the limit is 0, the cache holds up to
	// 100,000 rows, or 128 MiB of images.
	RememberedBytes int64
	// RequestBytes is the memory budget for requests in progress. Requests wait until enough of it
	// is free. A request that needs more than three times the budget is rejected. 0 means no limit.
	RequestBytes int64
	// Personal returns a served release's personal model, or nil if it has none. The field may be
	// nil.
	Personal func(release *model.Model) PersonalModel
	// Personalises reports whether a basket recommender may use the node's own popularity and the
	// items that its release lacks. If the field is nil, it may not.
	Personalises func(release *model.Model) bool
	// FixedMix makes forecasts of totals keep the weights that all nodes start from.
	FixedMix bool
	// TrainingSample returns some of the node's rows that a served release was trained on, for the
	// check of training-serving skew. The field may be nil.
	TrainingSample func(release *model.Model) []schemas.Row
	// Encode replaces the texts in rows with the vectors that each column's text encoder produces.
	// It returns the number of texts that were too long and were truncated. While an encoder is
	// still being downloaded, Encode returns an error that matches fs.ErrNotExist. The field may be
	// nil if no release uses an encoder.
	Encode func(s *schemas.Schema, rows []schemas.Row) (cut int, err error)
}

// table returns the table that stores rows of the given schema. It returns nil and no error if
// there is no such table.
func (d *Deps) table(schema *schemas.Schema) (*store.Store, error) {
	if d.Tables == nil {
		return d.Store, nil
	}
	table, err := d.Tables.For(schema)
	if errors.Is(err, store.ErrNoTable) {
		return nil, nil
	}
	return table, err
}

// Validate returns an error that names the first invalid field. A non-loopback address requires
// TLS.
func (c Config) Validate() error {
	switch {
	case c.Certificate != "" && c.Key == "":
		return setting.Errorf("Certificate", " is set without a key; set both or neither")
	case c.Certificate == "" && c.Key != "":
		return setting.Errorf("Key", " is set without a certificate; set both or neither")
	}
	if c.GRPC != "" && c.HTTP == "" {
		return setting.Errorf("GRPC",
			" is set without an HTTP address; the prediction server cannot serve gRPC alone, so set both "+
				"addresses")
	}
	if _, err := parseOrigins(c.Origins); err != nil {
		return setting.Errorf("Origins", " contains %w", err)
	}
	for _, a := range []struct{ name, address, such string }{{"HTTP", c.HTTP, "127.0.0.1:8080"},
		{"GRPC", c.GRPC, "127.0.0.1:8090"}} {
		if a.address == "" {
			continue
		}
		loopback, err := IsLoopbackAddress(a.address)
		if err != nil {
			return setting.In(a.name, err)
		}
		if !loopback && c.Certificate == "" {
			return setting.Errorf(a.name,
				" is %s; expected a loopback address such as %s, or a certificate and a key for TLS", a.address,
				a.such)
		}
	}
	return nil
}

// checkKey rejects a private key file that other users can read.
func (c Config) checkKey() error {
	if c.Certificate == "" {
		return nil
	}
	f, err := seal.OpenPrivate(c.Key)
	if err != nil {
		return fmt.Errorf("load the prediction server's certificate and key: %w", err)
	}
	return f.Close()
}

// IsLoopbackAddress reports whether only this machine can reach an address.
func IsLoopbackAddress(address string) (bool, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false, err
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback(), nil
}
