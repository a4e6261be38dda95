// Package daemon contains the code that the commands `choir node` and `choir coordinator` share. It
// covers common configuration keys, logging, reloading on SIGHUP, readiness probes, enrolment
// tokens, and decrypting the cryptographic keys in a daemon's directory.
package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"reflect"
	"strings"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/platform/sockets"
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/usererr"
)

// LogKeys are the configuration keys for the log, which goes to standard error.
type LogKeys struct {
	Log   string `yaml:"log"`   // format of the log on standard error: text or json
	Level string `yaml:"level"` // log level: debug, info, warn or error; send SIGHUP to apply a change
}

// DefaultLog is the default log configuration: text format at level info.
var DefaultLog = LogKeys{Log: "text", Level: "info"}

var logLevels = map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo,
	"warn": slog.LevelWarn, "error": slog.LevelError}

// Start returns a logger that writes to w. It also returns the variable that holds the log level,
// so that reloading the configuration can change the level.
func (k LogKeys) Start(w io.Writer) (*slog.Logger, *slog.LevelVar, error) {
	if err := k.Check(); err != nil {
		return nil, nil, err
	}
	level := &slog.LevelVar{}
	level.Set(logLevels[k.Level])
	options := &slog.HandlerOptions{Level: level}
	if k.Log == "json" {
		return slog.New(slog.NewJSONHandler(w, options)), level, nil
	}
	return slog.New(slog.NewTextHandler(w, options)), level, nil
}

// Check returns a setting.Error for the first key that has an invalid value.
func (k LogKeys) Check() error {
	if k.Log != "text" && k.Log != "json" {
		return setting.Errorf("Log", " is %q; expected text or json", k.Log)
	}
	if _, ok := logLevels[k.Level]; !ok {
		return setting.Errorf("Level", " is %q; expected debug, info, warn or error", k.Level)
	}
	return nil
}

// MetricsKeys is the metrics section of a configuration file. It configures an endpoint for metrics
// collectors on other machines.
type MetricsKeys struct {
	Listen string `yaml:"listen"` // host:port that serves only /metrics
	// file (mode 0600) with the bearer token that callers must send; the token needs at least 16
	// characters
	TokenFile string `yaml:"token_file"`
	// PEM file with a TLS certificate; without TLS, anyone on the network can read the token
	Certificate string `yaml:"certificate"`
	Key         string `yaml:"key"` // PEM file with that certificate's key, mode 0600
}

// Files returns pointers to the fields that hold file paths.
func (k *MetricsKeys) Files() []*string { return []*string{&k.TokenFile, &k.Certificate, &k.Key} }

// environmentKeys maps configuration keys to the environment variables that override them.
// Orchestrators give all replicas the same file, but give each replica its own environment.
func environmentKeys() map[string]string {
	return map[string]string{"name": "CHOIR_NAME", "address": "CHOIR_ADDRESS"}
}

// FromEnvironment returns the value of the environment variable that overrides a configuration key.
// If that variable is unset or empty, it returns `value`.
func FromEnvironment(key, value string) string {
	return cmp.Or(os.Getenv(environmentKeys()[key]), value)
}

// LocateError adds the file name, line number and YAML key to an error about a configuration field.
// It returns other errors unchanged.
func LocateError(path string, file any, err error) error {
	var about *setting.Error
	if !errors.As(err, &about) {
		return err
	}
	var keys []string
	for t, rest := reflect.TypeOf(file), about.Path; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, ".")
		if t.Kind() != reflect.Struct {
			return err
		}
		field, ok := t.FieldByName(name)
		if !ok {
			return err
		}
		keys, t = append(keys, field.Tag.Get("yaml")), field.Type
	}
	if len(keys) == 0 {
		return err
	}
	at := yamlfile.Position(path, strings.Join(keys, "."))
	if name := environmentKeys()[keys[0]]; os.Getenv(name) != "" {
		at = name
	}
	return fmt.Errorf("%s: %w", at,
		&setting.Error{Path: strings.Join(keys, "."), Name: strings.Join(keys, ": "), Err: about.Err})
}

// StartError adds a hint to an "address already in use" error. It returns other errors unchanged.
func StartError(err error) error {
	if sockets.IsInUse(err) {
		return usererr.WithHint(err,
			"another process is using the port, perhaps a second instance of choir; stop that process, or "+
				"change the address in the configuration")
	}
	return err
}

// DialViaProxy connects to a coordinator. It uses a proxy if the environment configures one.
func DialViaProxy(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return dialer.TCP(ctx, address)
}

// DialTCP opens a direct TCP connection. Coordinators use it to connect to each other.
func DialTCP(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, "tcp", address)
}
