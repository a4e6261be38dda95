package internal_test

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
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"choir.example/cmd/choir/internal/hub"
	"choir.example/internal/textencoder"
	"choir.example/internal/textencoder/encodertest"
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
	serve http.HandlerFunc // replaces the storage server's response; may be nil
	// intercept handles a request instead of the hub if it returns true. It may be nil.
	intercept func(http.ResponseWriter, *http.Request) bool
	name      string // the model to fetch
	waits     []time.Duration

	mu     sync.Mutex // guards what follows
	asked  []string   // files requested from the hub
	ranges []string   // ranges requested from the storage server
}

func newMirror(t *testing.T) *mirror {
	m := &mirror{files: encodertest.Folder(1), name: name}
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
		if m.intercept == nil || !m.intercept(w, r) {
			m.resp(w, r, storage.URL)
		}
	}))
	t.Cleanup(storage.Close)
	t.Cleanup(front.Close)
	m.Config = hub.Config{Endpoint: front.URL, Token: "secret", Cache: t.TempDir()}
	m.BeforeRetry = func(wait time.Duration, _ error) time.Duration {
		m.waits = append(m.waits, wait)
		return 0
	}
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

func (m *mirror) resp(w http.ResponseWriter, r *http.Request, storage string) {
	rest, known := strings.CutPrefix(r.URL.EscapedPath(), "/"+name+"/resolve/")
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
		http.Redirect(w, r, r.URL.EscapedPath()+"?cached", http.StatusTemporaryRedirect)
	default:
		h.Set("Etag", fmt.Sprintf(`W/"%x"`, sha1.Sum(fmt.Appendf(nil, "blob %d\x00%s", len(f.Data), f.Data))))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.Data))
	}
}

func (m *mirror) fetch(t *testing.T) (string, error) {
	return hub.Fetch(t.Context(), m.Config, m.name, func(_, _ uint64) {})
}

func (m *mirror) mustFetch(t *testing.T) string {
	t.Helper()
	folder, err := m.fetch(t)
	if err != nil {
		t.Fatal(err)
	}
	got, err := textencoder.Convert(os.DirFS(folder), textencoder.Int8)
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
		"the limit is":         func(m *mirror) { m.files["modules.json"].Data = make([]byte, 2<<20) },
		"no model.safetensors": func(m *mirror) { delete(m.files, weights) },
		`the tokeniser model is "BPE"`: func(m *mirror) {
			m.files["tokenizer.json"].Data = []byte(`{"model":{"type":"BPE"}}`)
		},
		"neither tokenizer.json nor vocab.txt": func(m *mirror) { delete(m.files, "tokenizer.json") },
		"outside its directory": func(m *mirror) {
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
	if want := []string{"", "bytes=1000-"}; !slices.Equal(slices.Compact(m.ranges), want) {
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
	if err := hub.Verify(m.mustFetch(t)); err != nil {
		t.Fatal(err)
	}
}

func TestFetchTakesAVocabularyForATokeniser(t *testing.T) {
	m := newMirror(t)
	delete(m.files, "tokenizer.json")
	const vocabulary = "[PAD]\n[UNK]\n[CLS]\n[SEP]\n[MASK]\n我\nmy\n"
	m.files["vocab.txt"] = &fstest.MapFile{Data: []byte(vocabulary)}
	for _, m.Offline = range []bool{false, true} {
		folder, err := m.fetch(t)
		if err != nil {
			t.Fatal(err)
		}
		file, err := textencoder.Convert(os.DirFS(folder), textencoder.Int8)
		if err != nil {
			t.Fatal(err)
		}
		e, _ := textencoder.Open(file) // Convert has already opened it successfully
		if ids, _ := e.Tokenise("My我的"); !slices.Equal(ids, []int32{2, 6, 5, 1, 3}) {
			t.Errorf("got the tokens %v", ids)
		}
	}
}

// revisions makes the hub accept only these revisions, given as they appear in a URL.
func (m *mirror) revisions(known ...string) {
	m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if slices.Contains(known, strings.Split(r.URL.EscapedPath(), "/")[4]) {
			return false
		}
		w.WriteHeader(http.StatusNotFound)
		return true
	}
}

func TestNamesPinRevisions(t *testing.T) {
	for revision, escaped := range map[string]string{
		commit: commit, "v1.5": "v1.5", "refs/pr/7": "refs%2Fpr%2F7",
	} {
		m := newMirror(t)
		m.name = name + "@" + revision
		m.revisions(escaped, commit)
		m.mustFetch(t)
		ref, _ := os.ReadFile(m.path("refs", revision))
		if (string(ref) == commit) == (revision == commit) {
			t.Errorf("refs/%s is %q", revision, ref)
		}
		m.Offline = true
		m.mustFetch(t)
		m.name = name
		m.mustFail(t, "HF_HUB_OFFLINE") // the revision "main" is not cached yet
	}

	m, other := newMirror(t), strings.Repeat("f", 40)
	m.name = name + "@" + other
	m.mustFail(t, "returned revision 0123456789ab; expected ffffffffffff")
	m.revisions("main")
	m.mustFail(t, "on the hub at revision "+other)
	if left := contents(t, m.Cache); len(left) > 0 {
		t.Errorf("the cache has %v", left)
	}
	for _, revision := range []string{"", "..", "a/../b", "/a", "a/", "a/.", "a@b", `a\b`} {
		if hub.IsName(name + "@" + revision) {
			t.Errorf("%q is a revision", revision)
		}
	}
}

func TestTheTokenFileIsForPrivateModels(t *testing.T) {
	m := newMirror(t)
	m.Token, m.TokenFile = "", filepath.Join(t.TempDir(), "token")
	m.mustFail(t, "401")
	write(t, m.TokenFile, "expired")
	m.mustFail(t, "401")
	write(t, m.TokenFile, "secret\n")
	m.mustFetch(t)

	m.Cache, m.Token = t.TempDir(), "another"
	m.mustFail(t, "401")

	m.Token = ""
	m.intercept = func(_ http.ResponseWriter, r *http.Request) bool { // makes the model public
		if r.Header.Get("Authorization") != "" {
			t.Error("a public model's hub got the token")
		}
		r.Header.Set("Authorization", "Bearer secret")
		return false
	}
	m.mustFetch(t)
}

func TestFromEnvironment(t *testing.T) {
	env := map[string]string{"HOME": "h", "HF_ENDPOINT": "https://m/", "HF_TOKEN": "t\n",
		"HF_HUB_OFFLINE": "true"}
	for _, step := range [][4]string{ // a variable, its value, the cache, the token's file
		{"", "", "h/.cache/huggingface/hub", "h/.cache/huggingface/token"},
		{"XDG_CACHE_HOME", "x", "x/huggingface/hub", "x/huggingface/token"},
		{"XDG_CACHE_HOME", "~/x", "h/x/huggingface/hub", "h/x/huggingface/token"},
		{"HF_HOME", "x/~", "x/~/hub", "x/~/token"},
		{"HF_HOME", "$HOME/${HOME}/$UNSET", "h/h/$UNSET/hub", "h/h/$UNSET/token"},
		{"HF_HOME", "~no such user", "", ""},
		{"HF_HOME", "~", "h/hub", "h/token"},
		{"HUGGINGFACE_HUB_CACHE", "~/old", "h/old", "h/token"},
		{"HF_HUB_CACHE", "~/new", "h/new", "h/token"},
		{"HF_TOKEN_PATH", "~/key", "h/new", "h/key"},
		{"HF_HUB_DISABLE_IMPLICIT_TOKEN", "1", "h/new", ""},
		{"HOME", "", "", ""},
	} {
		env[step[0]] = step[1]
		want := hub.Config{Endpoint: "https://m", Token: "t", Offline: true,
			Cache: filepath.FromSlash(step[2]), TokenFile: filepath.FromSlash(step[3])}
		got := hub.FromEnvironment(func(key string) string { return env[key] })
		if !reflect.DeepEqual(got, want) {
			t.Errorf("with %s=%s: got %+v, want %+v", step[0], step[1], got, want)
		}
	}
}

// As in huggingface_hub, HF_HUB_OFFLINE decides unless it is empty.
func TestTransformersOfflineIsObeyed(t *testing.T) {
	for hubOffline, want := range map[string]bool{"": true, "0": false} {
		env := map[string]string{"TRANSFORMERS_OFFLINE": "1", "HF_HUB_OFFLINE": hubOffline}
		c := hub.FromEnvironment(func(key string) string { return env[key] })
		if c.Offline != want {
			t.Errorf("with %v, Offline is %v", env, c.Offline)
		}
	}
}
