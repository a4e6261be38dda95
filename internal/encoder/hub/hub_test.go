package hub_test

import (
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"choir.example/internal/encoder"
	"choir.example/internal/encoder/encodertest"
	"choir.example/internal/encoder/hub"
	"choir.example/internal/testutil/tier"
)

const (
	name    = "acme/tiny"
	commit  = "0123456789abcdef0123456789abcdef01234567"
	weights = "model.safetensors"
)

// mirror is a hub that keeps its weights on another server, as Hugging Face does.
type mirror struct {
	hub.Config
	files fstest.MapFS
	serve http.HandlerFunc // replaces the storage's answer; may be nil

	mu     sync.Mutex // guards what follows
	asked  []string   // files, of the hub
	ranges []string   // of the storage
}

func newMirror(t *testing.T) *mirror {
	m := &mirror{files: encodertest.Folder(1)}
	m.files["modeling.py"] = &fstest.MapFile{Data: []byte("print()")}
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the token went to another server")
		}
		m.note(&m.ranges, r.Header.Get("Range"))
		if m.serve != nil {
			m.serve(w, r)
			return
		}
		m.whole(w, r)
	}))
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.answer(w, r, storage.URL)
	}))
	t.Cleanup(storage.Close)
	t.Cleanup(front.Close)
	m.Config = hub.Config{Endpoint: front.URL, Token: "secret", Cache: t.TempDir()}
	return m
}

func (m *mirror) note(list *[]string, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	*list = append(*list, text)
}

func (m *mirror) whole(w http.ResponseWriter, r *http.Request) {
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(m.files[weights].Data))
}

func (m *mirror) answer(w http.ResponseWriter, r *http.Request, storage string) {
	rest, known := strings.CutPrefix(r.URL.Path, "/"+name+"/resolve/")
	_, file, _ := strings.Cut(rest, "/")
	m.note(&m.asked, file)
	f, h := m.files[file], w.Header()
	switch {
	case r.Header.Get("Authorization") != "Bearer secret":
		w.WriteHeader(http.StatusUnauthorized)
	case !known || f == nil:
		w.WriteHeader(http.StatusNotFound)
	case file == weights:
		h.Set("X-Repo-Commit", commit)
		h.Set("X-Linked-Etag", fmt.Sprintf(`"%x"`, sha256.Sum256(f.Data)))
		h.Set("X-Linked-Size", fmt.Sprint(len(f.Data)))
		http.Redirect(w, r, storage, http.StatusFound)
	case r.URL.RawQuery == "":
		h.Set("X-Repo-Commit", commit)
		http.Redirect(w, r, r.URL.Path+"?cached", http.StatusTemporaryRedirect)
	default:
		h.Set("Etag", fmt.Sprintf(`W/"%x"`, sha1.Sum(fmt.Appendf(nil, "blob %d\x00%s", len(f.Data), f.Data))))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.Data))
	}
}

func (m *mirror) fetch(t *testing.T) (string, error) {
	return hub.Fetch(t.Context(), m.Config, name, func(_, _ uint64) {})
}

func (m *mirror) mustFetch(t *testing.T) string {
	t.Helper()
	folder, err := m.fetch(t)
	if err != nil {
		t.Fatal(err)
	}
	got, err := encoder.Convert(os.DirFS(folder), encoder.Int8)
	if _, want := encodertest.New(t, 1); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the folder is another encoder: %v", err)
	}
	return folder
}

func (m *mirror) mustFail(t *testing.T, want string) error {
	t.Helper()
	_, err := m.fetch(t)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
	return err
}

func TestFetchFillsPythonsCacheOnce(t *testing.T) {
	m := newMirror(t)
	m.Offline = true
	m.mustFail(t, "HF_HUB_OFFLINE")
	if m.asked != nil {
		t.Fatalf("offline, it asked for %v", m.asked)
	}
	m.Offline = false
	folder, dir := m.mustFetch(t), filepath.Join(m.Cache, "models--acme--tiny")
	ref, _ := os.ReadFile(filepath.Join(dir, "refs", "main"))
	if folder != filepath.Join(dir, "snapshots", commit) || string(ref) != commit {
		t.Errorf("folder %s, main %s", folder, ref)
	}
	if slices.Contains(m.asked, "modeling.py") || m.asked[len(m.asked)-1] != weights {
		t.Errorf("asked for %v", m.asked)
	}
	m.asked = nil
	if again := m.mustFetch(t); again != folder || m.asked != nil {
		t.Errorf("the second fetch gave %s, and asked for %v", again, m.asked)
	}
}

func TestFetchCompletesAnotherProgramsDownload(t *testing.T) {
	m := newMirror(t)
	if err := os.RemoveAll(filepath.Join(m.mustFetch(t), "1_Pooling")); err != nil {
		t.Fatal(err)
	}
	m.ranges = nil
	m.mustFetch(t)
	if m.ranges != nil {
		t.Error("the weights came again")
	}
}

func TestFetchCompletesOptionalFiles(t *testing.T) {
	const prompts = "config_sentence_transformers.json"
	m := newMirror(t)
	m.files[prompts] = &fstest.MapFile{Data: []byte("{}")}
	path := filepath.Join(m.mustFetch(t), prompts)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	m.Offline, m.asked = true, nil
	if folder, err := m.fetch(t); folder == "" || !strings.Contains(fmt.Sprint(err), prompts) {
		t.Errorf("offline: %q, %v", folder, err)
	}
	m.Offline = false
	m.mustFetch(t)
	if err := os.Remove(path); err != nil || len(slices.Compact(m.asked)) != 1 {
		t.Errorf("%v, after asking for %v", err, m.asked)
	}
	delete(m.files, prompts)
	m.mustFetch(t)
	m.Offline = true
	m.mustFetch(t)
	if _, err := os.Stat(strings.Replace(path, "snapshots", ".no_exist", 1)); err != nil {
		t.Errorf("Python would not find the mark: %v", err)
	}
}

func TestRefusalsCostNoWeights(t *testing.T) {
	for want, change := range map[string]func(*mirror){
		`"mpnet"`:              func(m *mirror) { m.files["config.json"].Data = []byte(`{"model_type":"mpnet"}`) },
		"HF_TOKEN":             func(m *mirror) { m.Token = "" },
		"at most":              func(m *mirror) { m.files["modules.json"].Data = make([]byte, 2<<20) },
		"no model.safetensors": func(m *mirror) { delete(m.files, weights) },
		"outside its folder": func(m *mirror) {
			f := m.files["modules.json"]
			f.Data = bytes.Replace(f.Data, []byte("1_Pooling"), []byte("../../up"), 1)
		},
	} {
		m := newMirror(t)
		change(m)
		if err := m.mustFail(t, want); errors.Is(err, hub.ErrUnreachable) || m.ranges != nil {
			t.Errorf("%v, after requests for %q", err, m.ranges)
		}
	}
}

func TestDownloadResumes(t *testing.T) {
	m := newMirror(t)
	m.serve = func(w http.ResponseWriter, r *http.Request) { // 1000 bytes, and then nothing more
		body := m.files[weights].Data
		if r.Header.Get("Range") != "" {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		w.Header().Set("Content-Length", fmt.Sprint(len(body)))
		_, _ = w.Write(body[:1000])
	}
	if err := m.mustFail(t, "502"); !errors.Is(err, hub.ErrUnreachable) {
		t.Error(err)
	}
	m.serve = nil
	m.mustFetch(t)
	if want := []string{"", "bytes=1000-", "bytes=1000-"}; !slices.Equal(m.ranges, want) {
		t.Errorf("ranges %q, want %q", m.ranges, want)
	}
}

func TestWrongBytesAreNotKept(t *testing.T) {
	m := newMirror(t)
	m.serve = func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, len(m.files[weights].Data)+100))
	}
	m.mustFail(t, "hash")
	m.serve = nil
	folder := m.mustFetch(t)
	if err := hub.Verify(folder); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{weights, "1_Pooling/config.json"} {
		path := filepath.Join(folder, file)
		if _, err := os.Readlink(path); err != nil {
			tier.Unsupported(t, "without links, no blob names a file's hash")
		}
		if err := os.WriteFile(path, []byte("rot"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := hub.Verify(folder); err == nil {
			t.Errorf("damage to %s goes unnoticed", file)
		}
		m.mustFetch(t)
	}
}

func TestFromEnvironment(t *testing.T) {
	env := map[string]string{"HOME": "h", "HF_ENDPOINT": "https://m/", "HF_TOKEN": "t\n",
		"HF_HUB_OFFLINE": "true"}
	for _, step := range [][2]string{{"", "h/.cache/huggingface/hub"},
		{"XDG_CACHE_HOME", "x/huggingface/hub"}, {"HF_HOME", "x/hub"}, {"HF_HUB_CACHE", "x"}} {
		env[step[0]] = "x"
		want := hub.Config{Endpoint: "https://m", Token: "t", Offline: true,
			Cache: filepath.FromSlash(step[1])}
		if got := hub.FromEnvironment(func(key string) string { return env[key] }); got != want {
			t.Errorf("with %s: got %+v, want %+v", step[0], got, want)
		}
	}
}
