package upcmd

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// moveHeader is the first line of a move file, and its only unencrypted part. An age stream
// follows, which holds one line of moveSettings and then the output of node.ExportMove.
type moveHeader struct {
	Format int    `json:"choir_move"`
	From   string `json:"from"`
	To     string `json:"to"`
}

const moveFormat = 1

// readMoveHeader returns the header of the file at path, and whether that is a move file.
func readMoveHeader(path string) (h moveHeader, ok bool) {
	// Reading from a pipe would consume an invitation.
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return h, false
	}
	file, err := os.Open(path)
	if err != nil {
		return h, false
	}
	defer file.Close()
	err = readJSONLine(bufio.NewReader(io.LimitReader(file, 1024)), &h)
	return h, h.Format == moveFormat &&
		cmp.Or(err, setting.CheckName(h.From), setting.CheckName(h.To)) == nil
}

func readJSONLine(r *bufio.Reader, into any) error {
	line, err := r.ReadBytes('\n')
	if err != nil {
		return err
	}
	return json.Unmarshal(line, into)
}

// moveSettings holds the successor's token, and the owner's settings with the files that they name.
type moveSettings struct {
	Token   string `json:"token"`
	Config  []byte `json:"config"` // lines for node.yaml
	Peers   []byte `json:"peers,omitempty"`
	Replies []byte `json:"replies,omitempty"`
	// HTTP is the prediction server's address. If it is nil, the successor gets an automatic port.
	HTTP *string `json:"http,omitempty"`
}

const (
	movedPeersFile   = "peers.txt"
	movedRepliesFile = "replies.yaml"
)

// takeSetting clears a setting, and reports whether it was set.
func takeSetting[T any](field *T) bool {
	set := !reflect.ValueOf(field).Elem().IsZero()
	*field = *new(T)
	return set
}

// settingsToMove returns all of a node's settings except those that describe its machine. It also
// returns the keys of those exceptions that the owner has set.
func settingsToMove(f localnode.File) (s moveSettings, staying []string, err error) {
	for key, set := range map[string]bool{"grpc": takeSetting(&f.GRPC), "key": takeSetting(&f.Key),
		"certificate": takeSetting(&f.Certificate), "health": takeSetting(&f.Health),
		"metrics": takeSetting(&f.Metrics), "memory": takeSetting(&f.Memory),
		"trainer": takeSetting(&f.Trainer), "unseal": f.UnsealKeys != daemon.DefaultUnseal} {
		if set {
			staying = append(staying, key)
		}
	}
	switch address, path := f.HTTP, f.Path(); {
	case path == "" || !hasHTTP(path) || isAutomatic(path, address):
	case address == "" || isLoopback(address):
		s.HTTP = &address
	default:
		staying = append(staying, "http")
	}
	slices.Sort(staying)
	if f.Rows, err = f.OwnRows(); err != nil {
		return s, nil, err
	}
	f.Name, f.Dir, f.HTTP, f.LogKeys, f.UnsealKeys = "", "", "", daemon.LogKeys{}, daemon.UnsealKeys{}
	var peersErr, repliesErr error
	if f.Policy.Peers != "" {
		s.Peers, peersErr = os.ReadFile(f.Policy.Peers)
		f.Policy.Peers = movedPeersFile
	}
	if f.Replies != "" {
		s.Replies, repliesErr = os.ReadFile(f.Replies)
		f.Replies = movedRepliesFile
	}
	s.Config, err = yamlfile.Encode(f)
	return s, staying, errors.Join(err, peersErr, repliesErr)
}

// hasHTTP reports whether a configuration file has the key http.
func hasHTTP(path string) bool { return yamlfile.Position(path, "http") != path }

// unpin removes the old node from the pins. A node ignores its own line, but its successor would
// count the old key as one more trusted peer.
func (s *moveSettings) unpin(fingerprint string) {
	var kept []byte
	for line := range strings.Lines(string(s.Peers)) {
		if !strings.Contains(strings.ToLower(line), fingerprint) {
			kept = append(kept, line...)
		}
	}
	s.Peers = kept
}

// apply appends the settings to the successor's configuration file, unless it has done so before.
// A key that the file already has keeps its value. apply returns those keys.
func (s moveSettings) apply(to localnode.File) (kept []string, _ error) {
	const heading = "\n# Settings from the previous machine.\n"
	path := to.Path()
	text, err := os.ReadFile(path)
	if err != nil || strings.Contains(string(text), heading) {
		return nil, err
	}
	added, kept, err := yamlfile.OmitKeysOf(s.Config, text)
	if err != nil {
		return nil, err
	}
	if slices.Contains(kept, "policy") {
		if err := s.checkSamePolicy(to); err != nil {
			return nil, err
		}
	}
	if slices.Contains(kept, "replies") {
		s.Replies = nil
	}
	for name, body := range map[string][]byte{movedPeersFile: s.Peers, movedRepliesFile: s.Replies} {
		if len(body) == 0 {
			continue
		}
		if err := seal.WriteFile(filepath.Join(filepath.Dir(path), name), body); err != nil {
			return nil, err
		}
	}
	switch {
	case s.HTTP == nil:
	case !hasHTTP(path):
		added = fmt.Appendf(added, "http: %q\n", *s.HTTP)
	case isAutomatic(path, to.HTTP):
		text = bytes.Replace(text, []byte(automaticValue(to.HTTP)), []byte(strconv.Quote(*s.HTTP)), 1)
	}
	return kept, seal.WriteParts(path, text, []byte(heading), added)
}

// checkSamePolicy returns an error if the successor's own policy would replace a different one, so
// that a move never weakens the protection of the rows.
func (s moveSettings) checkSamePolicy(to localnode.File) error {
	var moved localnode.File
	if err := yamlfile.Decode("the move file", s.Config, &moved); err != nil {
		return err
	}
	yamlfile.ResolvePaths(to.Path(), &moved.Policy.Peers)
	if moved.Policy == to.Policy {
		return nil
	}
	return usererr.WithHint(
		fmt.Errorf("%s: the policy differs from the old node's", yamlfile.Position(to.Path(), "policy")),
		"remove the policy from that file, and run the command again; you can change it after the move")
}
