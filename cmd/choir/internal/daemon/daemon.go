// Package daemon has what choir node and choir coordinator share: configuration, logging,
// reloading, and the keys of their directories.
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
	"choir.example/internal/rpc/tunnel"
	"choir.example/internal/usererr"
)

// LogKeys are the configuration keys for the log, which goes to standard error.
type LogKeys struct {
	Log   string `yaml:"log"`   // format of the log on standard error: text or json
	Level string `yaml:"level"` // log level: debug, info, warn or error; SIGHUP applies a change
}

// DefaultLog logs text for people.
var DefaultLog = LogKeys{Log: "text", Level: "info"}

var logLevels = map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo,
	"warn": slog.LevelWarn, "error": slog.LevelError}

// Start returns the logger, and the level that a reload can change.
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

// Check returns a setting.Error for the first wrong key.
func (k LogKeys) Check() error {
	if k.Log != "text" && k.Log != "json" {
		return setting.Errorf("Log", " is %q, want text or json", k.Log)
	}
	if _, ok := logLevels[k.Level]; !ok {
		return setting.Errorf("Level", " is %q, want debug, info, warn or error", k.Level)
	}
	return nil
}

// MetricsKeys are the section metrics of a configuration, for collectors on other machines.
type MetricsKeys struct {
	Listen string `yaml:"listen"` // host:port that serves only /metrics
	// file with the bearer token that callers must send: mode 0600, at least 16 characters
	TokenFile string `yaml:"token_file"`
	// PEM file with a TLS certificate; without TLS the network can read the token
	Certificate string `yaml:"certificate"`
	Key         string `yaml:"key"` // PEM file with that certificate's key, mode 0600
}

// Files are the paths in it.
func (k *MetricsKeys) Files() []*string { return []*string{&k.TokenFile, &k.Certificate, &k.Key} }

// environmentKeys names the environment variables that replace keys of the configuration.
// Orchestrators give all replicas the same file, but each its own environment.
func environmentKeys() map[string]string {
	return map[string]string{"name": "CHOIR_NAME", "address": "CHOIR_ADDRESS"}
}

// FromEnvironment is the value from the environment, or the file's if there is none.
func FromEnvironment(key, value string) string {
	return cmp.Or(os.Getenv(environmentKeys()[key]), value)
}

// LocateError adds the file, the line and the key to an error about a field of a configuration.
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

// StartError adds a hint to the error of a port that is in use.
func StartError(err error) error {
	if sockets.IsInUse(err) {
		return usererr.WithHint(err,
			"another process uses the port, perhaps a second copy of this one; stop it, or change the "+
				"address in the configuration")
	}
	return err
}

// DialViaProxy connects to a coordinator, through the proxy that the environment names, if any.
func DialViaProxy(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return tunnel.Dial(ctx, address)
}

// DialTCP connects coordinators with each other.
func DialTCP(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, "tcp", address)
}
