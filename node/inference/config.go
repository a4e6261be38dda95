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
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Config says where a prediction server listens and who may use it.
type Config struct {
	Dir  string // directory of TokenFile, the bearer token
	HTTP string // address; empty: no port
	GRPC string // address of the same server over gRPC; empty: none
	// PEM files for TLS; both or neither, and required beyond loopback
	Certificate, Key string
	Origins          string // origins of allowed web pages, separated by commas
	RequireToken     bool   // callers on loopback need the token, too
}

// Deps are what a prediction server needs and does not own.
type Deps struct {
	Log     *slog.Logger
	Now     func() time.Time
	Rand    io.Reader    // for ids of predictions and a new token
	Store   *store.Store // stores feedback, if Tables is nil
	Metrics *Metrics
	Replies Replies // may be nil
	// takes the place of the port Config.HTTP, and is closed with the server; may be nil
	Listener net.Listener
	Tables   *store.Tables // stores feedback and rows; may be nil
	// whether rows and feedback without a key are refused
	NeedKeys bool
	// number of a table's newest rows from which it completes histories, shared by all
	// recommenders; 0: all
	HistoryRows int
	// memory for the predictions that feedback may name; 0: for 100,000 rows, or 128 MiB of images
	RememberedBytes int64
	// memory for the requests under way. They wait for each other, and one that needs more than three
	// times as much is refused. 0: no limit
	RequestBytes int64
	// returns what turns the outputs of a release in use for some rows into those of its personal
	// model, or nil if it has none; may be nil
	Personal func(release *model.Model) func(rows []schemas.Row, outputs []float32)
	// replaces the texts in rows by the vectors of their columns' encoders, and counts the texts that
	// were cut. Its error matches fs.ErrNotExist while an encoder is on its way. It may be nil if no
	// release has an encoder.
	Encode func(s *schemas.Schema, rows []schemas.Row) (cut int, err error)
}

// table returns the store for the rows of a schema. It is nil, without an error, if there is none.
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

// Validate returns an error that names the first bad field. Beyond loopback it requires TLS.
func (c Config) Validate() error {
	switch {
	case c.Certificate != "" && c.Key == "":
		return setting.Errorf("Certificate", " is given without a key; give both or neither")
	case c.Certificate == "" && c.Key != "":
		return setting.Errorf("Key", " is given without a certificate; give both or neither")
	}
	if c.GRPC != "" && c.HTTP == "" {
		return setting.Errorf("GRPC",
			" is given without HTTP; the prediction server needs both addresses")
	}
	if _, err := parseOrigins(c.Origins); err != nil {
		return setting.Errorf("Origins", " has %w", err)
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
				" is %s, want a loopback address such as %s, or a certificate and a key for TLS", a.address,
				a.such)
		}
	}
	return nil
}

// checkKey refuses a private key that other users can read.
func (c Config) checkKey() error {
	if c.Certificate == "" {
		return nil
	}
	f, err := seal.OpenPrivate(c.Key)
	if err != nil {
		return fmt.Errorf("certificate and key of the prediction server: %w", err)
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
