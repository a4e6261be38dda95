package mobile

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/timezone"
	"choir.example/internal/rpc/dialer"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// settings is the JSON configuration of an embedded node. Keys that also exist in node.yaml have
// the same meaning here.
type settings struct {
	Name       string   `json:"name"`
	Dir        string   `json:"dir"`
	Paused     bool     `json:"paused"` // start in the paused state; see Pause
	Hours      string   `json:"hours"`
	Variant    string   `json:"variant"`
	Models     []string `json:"models"`
	ServeWorse bool     `json:"serve_worse"`
	Memory     string   `json:"memory"`
	RoundRows  int      `json:"round_rows"`
	Bandwidth  string   `json:"bandwidth"`
	// KeepDays is the number of days for which rows are kept. 0 means forever.
	KeepDays uint16      `json:"keep_days"`
	Policy   node.Policy `json:"policy"`
	Level    slog.Level  `json:"level"` // level of the log written to standard error

	Personalise *bool `json:"personalise"`

	Device  bool    `json:"device"`
	Zone    string  `json:"zone"` // time zone of Hours
	Key     []byte  `json:"key"`  // protects the data key; base64 in JSON
	Replies replies `json:"replies"`
}

const (
	keyBytes = 32
	// keyWork is the scrypt work factor for the app's key. A random key needs no stretching.
	keyWork = 1
)

// replies maps labels to texts. In JSON it is an object, or the path of a file as in node.yaml.
type replies map[string]string

func (r *replies) UnmarshalJSON(b []byte) error {
	var path string
	if json.Unmarshal(b, &path) != nil {
		return json.Unmarshal(b, (*map[string]string)(r))
	}
	if path == "" {
		return nil
	}
	return yamlfile.Read(path, (*map[string]string)(r))
}

func parseSettings(text string) (s settings, err error) {
	s = settings{Variant: node.DefaultConfig().Variant, Level: slog.LevelWarn}
	if err := decode(text, &s); err != nil {
		return s, fmt.Errorf("configuration: %w", err)
	}
	if s.Models != nil && strings.Join(s.Models, "") == "" {
		return s, errors.New("configuration: models is empty; omit it to serve all models")
	}
	if s.Key != nil && len(s.Key) != keyBytes {
		return s, fmt.Errorf("configuration: key has %d bytes; expected %d random bytes in base64",
			len(s.Key), keyBytes)
	}
	if s.Zone != "" {
		if _, err := timezone.Load(s.Zone); err != nil {
			return s, fmt.Errorf("configuration: zone is %.40q; %w", s.Zone, err)
		}
		if s.Hours != "" && !strings.Contains(s.Hours, " ") {
			s.Hours += " " + s.Zone
		}
	}
	return s, s.config().Validate()
}

// config returns the configuration of a node that opens no ports or sockets.
func (s settings) config() node.Config {
	c := node.DefaultConfig()
	c.Control, c.InProcess = false, true
	c.Name, c.Dir, c.Hours, c.Policy = s.Name, s.Dir, s.Hours, s.Policy
	c.Variant, c.Models, c.ServeWorse = s.Variant, strings.Join(s.Models, ","), s.ServeWorse
	c.Memory, c.RoundRows, c.Bandwidth = s.Memory, s.RoundRows, s.Bandwidth
	c.Personalise, c.Device = s.Personalise, s.Device
	c.Keep = time.Duration(s.KeepDays) * 24 * time.Hour
	return c
}

func (s settings) deps() node.Deps {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: s.Level}))
	if !s.Device {
		log = log.With("node", s.Name)
	}
	return node.Deps{Log: log, Dial: dial, Now: time.Now, Rand: rand.Reader,
		Keys: s.openKeys, Replies: s.Replies}
}

// openingKeys prevents concurrent calls from creating different data keys in one directory.
var openingKeys sync.Mutex

func (s settings) openKeys(dir string) (*seal.Box, error) {
	openingKeys.Lock()
	defer openingKeys.Unlock()
	how := seal.Unseal{Mode: seal.UnsealFile}
	if s.Key != nil {
		how = seal.Unseal{Mode: seal.UnsealPassphrase, Work: keyWork,
			Secret: base64.StdEncoding.EncodeToString(s.Key)}
	}
	box, err := how.Open(dir, rand.Reader)
	if errors.Is(err, seal.ErrPassphrase) || errors.Is(err, seal.ErrUnseal) {
		return nil, withCode(CodeWrongKey, fmt.Errorf("configuration: key must be the one with which "+
			"the directory was created, or absent if there was none: %w", err))
	}
	return box, err
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return dialer.TCP(ctx, address)
}

// decode decodes one JSON object. It rejects unknown keys and trailing text.
func decode(text string, into any) error {
	if !strings.HasPrefix(strings.TrimSpace(text), "{") {
		return errors.New("expected a JSON object")
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected text after the JSON object")
	}
	return nil
}
