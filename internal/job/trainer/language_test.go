//go:build unix

package trainer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/generation"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// dialogue alternates questions and replies. Their lengths differ, so batches have padding.
var dialogue = []string{"tea?", "Green tea.", "and a coffee?", "Café ☕", "hi", "Hello!"}

// replySession opens the model of an initial file, with rows of alternating questions and replies.
// If params is not nil, it replaces the file's parameters.
func replySession(
	t *testing.T, p *Program, start string, params []float32, texts ...string,
) (*Session, *model.Model) {
	t.Helper()
	// The label comes first, so that a trainer cannot rely on its position.
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "reply",
		Columns: []schemas.Column{keptText("reply"), keptText("question")}}
	s.Complete()
	view, err := s.WithInputs(textvalue.Inputs)
	if err != nil {
		t.Fatal(err)
	}
	var rows []schemas.Row
	for pair := range slices.Chunk(texts, 2) {
		row := make(schemas.Row, s.Values())
		for i, name := range []string{"question", "reply"} {
			from, to := s.Place(name)
			textvalue.PutText(row[from:to], pair[i])
		}
		rows = append(rows, row)
	}
	stats, err := schemas.NewStatistics(view, schemas.Collect(view, rows))
	m, unread := model.Architecture{Model: start}.ReadExternal(model.Head{}, view.Input(), 2, view)
	if err := errors.Join(err, unread); err != nil {
		t.Fatal(err)
	}
	if params != nil {
		m.Params = params
	}
	session, err := p.Open(m, Caller{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)
	session.SetSchema(view)
	session.X, session.Y = stats.Matrix(rows)
	return session, m
}

func programFor(t *testing.T, cfg Config) *Program {
	cfg.Files = t.TempDir()
	p := New(cfg)
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func scoresOf(t *testing.T, s *Session) ([]float32, error) {
	out := make([]float32, 2*len(s.Y))
	return out, s.Predict(t.Context(), s.X, out)
}

// replyTo returns the generated reply to the session's first row.
func replyTo(t *testing.T, s *Session, o generation.Options) (string, generation.Result, error) {
	var text strings.Builder
	result, err := s.Generate(t.Context(), s.X[:len(s.X)/len(s.Y)], o, func(piece string) error {
		text.WriteString(piece)
		return nil
	})
	return text.String(), result, err
}

func wantErrorWith(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want an error with %q", err, part)
		}
	}
}

// replying is a trainer script whose generator evaluates the question as Python code.
const replying = `
import choir, itertools
def fail(prompt):
    try:
        raise KeyError(prompt)
    except KeyError as error:
        raise OSError(prompt) from error
    yield
choir.scorer(lambda model, x, y: ([len(q) for q in x], [len(r) for r in y if r != "skip"]))
choir.generator(lambda model, x, task: eval(x[0]))
choir.serve({"w": [1]})
`

func TestOwnScorerAndGenerator(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	command, start := python.Trainer(t, t.TempDir(), "json", replying)
	p := programFor(t, Config{Command: command})
	s, _ := replySession(t, p, start, nil, dialogue...)
	if got, err := scoresOf(t, s); err != nil || !slices.Equal(got, []float32{4, 10, 13, 6, 2, 6}) {
		t.Errorf("scores %v, %v", got, err)
	}
	s, _ = replySession(t, p, start, nil, "a", "b", "c", "skip")
	_, err := scoresOf(t, s)
	wantErrorWith(t, err, "one number per row")

	options := generation.Options{MaxTokens: 3, Messages: []generation.Message{{Content: "Hi"}}}
	for _, c := range []struct {
		code, text, finish string
		tokens             int
	}{
		{`task.messages[0]["content"]`, "Hi", generation.Stop, 1},
		{`iter(["a", "", "b"])`, "ab", generation.Stop, 3},
		{`itertools.repeat("a")`, "aaa", generation.Length, 3},
		{`"📦" * 9000`, strings.Repeat("📦", 9000), generation.Stop, 1}, // 108 kB of JSON
	} {
		s, _ = replySession(t, p, start, nil, c.code, "")
		text, result, err := replyTo(t, s, options)
		if err != nil || text != c.text || result.Finish != c.finish || result.ReplyTokens != c.tokens {
			t.Errorf("%s: %.20q, %+v, %v", c.code, text, result, err)
		}
	}

	s, _ = replySession(t, p, start, nil, `fail("my secret")`, "")
	_, _, err = replyTo(t, s, options)
	wantErrorWith(t, err, "OSError in the generator")
	var failure *Error
	if !errors.As(err, &failure) {
		t.Fatal(err)
	}
	output := fmt.Sprint(err, failure.LastLines())
	if strings.Contains(output, "secret") || !strings.Contains(output, "in fail") {
		t.Errorf("want the stack without the prompt, got %s", output)
	}
}

// languageTrainers runs the commands of testdata/language_trainers.py, one at a time.
type languageTrainers struct {
	dir      string
	commands *json.Encoder
	answers  *json.Decoder
	sockets  int
}

func startLanguageTrainers(t *testing.T) *languageTrainers {
	script, err := filepath.Abs("testdata/language_trainers.py")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(python.With(t, "peft,transformers"), script)
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	cmd.Env = append(os.Environ(), "HF_HUB_OFFLINE=1", "OMP_NUM_THREADS=1",
		"PYTHONPATH="+filepath.Join(script, "../../../../../python"))
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = in.Close(), cmd.Wait() })
	return &languageTrainers{
		dir: cmd.Dir, commands: json.NewEncoder(in), answers: json.NewDecoder(out)}
}

func (l *languageTrainers) path(name string) string { return filepath.Join(l.dir, name) }

func (l *languageTrainers) try(result any, command ...string) error {
	answer := struct {
		Result any
		Error  string
	}{Result: result}
	if err := errors.Join(l.commands.Encode(command), l.answers.Decode(&answer)); err != nil {
		return err
	}
	if answer.Error != "" {
		return errors.New(answer.Error)
	}
	return nil
}

func (l *languageTrainers) run(t *testing.T, command ...string) {
	t.Helper()
	if err := l.try(nil, command...); err != nil {
		t.Fatalf("%q: %v", command, err)
	}
}

// serve starts a trainer on a socket.
func (l *languageTrainers) serve(t *testing.T, command ...string) *Program {
	t.Helper()
	l.sockets++
	socket := l.path(fmt.Sprint(l.sockets))
	l.run(t, append(command, "--socket", socket)...)
	return programFor(t, Config{Socket: socket})
}

func (l *languageTrainers) read(t *testing.T, name string) []byte {
	t.Helper()
	body, err := os.ReadFile(l.path(name))
	if err != nil {
		t.Fatal(err)
	}
	return body
}

// withSetting returns a copy of the file "start" in which one adapter setting has another value.
func (l *languageTrainers) withSetting(t *testing.T, name string, value any) string {
	t.Helper()
	f, err := safetensors.Read(l.read(t, "start"))
	if err != nil {
		t.Fatal(err)
	}
	var adapter map[string]map[string]any
	if err := json.Unmarshal([]byte(f.Metadata["choir.adapter"]), &adapter); err != nil {
		t.Fatal(err)
	}
	adapter["config"][name] = value
	text, err := json.Marshal(adapter)
	parts, unwritten := safetensors.Parts(map[string]string{"choir.adapter": string(text)}, f.Tensors)
	path := filepath.Join(t.TempDir(), "start")
	err = errors.Join(err, unwritten, os.WriteFile(path, bytes.Join(parts, nil), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// The subtests share one Python process, because importing transformers is slow.
func TestLanguage(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	l := startLanguageTrainers(t)
	l.run(t, "bases")
	l.run(t, "shipped", "base", "--save", "start")
	l.run(t, "own", "base", "{}", "--save", "own")
	l.run(t, "own", "base", "{}", "--older", "older")
	shipped := l.serve(t, "shipped", "moved")
	t.Run("save", func(t *testing.T) { checkLanguageSave(t, l) })
	t.Run("own trainer", func(t *testing.T) { checkOwnPeftTrainer(t, l) })
	t.Run("same as peft", func(t *testing.T) { checkSameAsPeft(t, l, shipped) })
	t.Run("limits", func(t *testing.T) { checkLanguageLimits(t, l, shipped) })
	t.Run("jobs", func(t *testing.T) { checkLanguageJobs(t, l, shipped) })
}

func checkLanguageSave(t *testing.T, l *languageTrainers) {
	l.run(t, "shipped", "base", "--save", "again")
	if !bytes.Equal(l.read(t, "start"), l.read(t, "again")) {
		t.Error("two initial files differ")
	}
	for _, name := range []string{"start", "own"} {
		if got, whole := len(l.read(t, name)), len(l.read(t, "older")); got > whole/10 {
			t.Errorf("%s has %d bytes, and a file with the base has %d", name, got, whole)
		}
	}
	for base, want := range map[string]string{
		"pickled": "pickled has no model.safetensors",
		"plain":   "plain has no chat template",
		"adapter": "adapter is an adapter",
		"./typo":  "./typo is not a folder",
	} {
		wantErrorWith(t, l.try(nil, "shipped", base, "--save", "refused"), want)
	}
}

func checkOwnPeftTrainer(t *testing.T, l *languageTrainers) {
	score := func(p *Program, start string) error {
		s, _ := replySession(t, p, start, nil, dialogue...)
		_, err := scoresOf(t, s)
		return err
	}
	// None of these differences changes the adapter's function.
	p := l.serve(t, "own", "moved",
		`{"lora_dropout": 0.1, "init_lora_weights": "gaussian", "target_modules": ".*[qv]_proj"}`)
	for _, start := range []string{l.path("own"), l.path("start"), l.path("older"),
		l.withSetting(t, "of_a_later_peft", nil)} {
		if err := score(p, start); err != nil {
			t.Errorf("%s: %v", start, err)
		}
	}
	for _, c := range []struct{ base, settings, want string }{
		{"base", `{"lora_alpha": 32}`, "setting lora_alpha is 32 in the trainer, but 16 in the job"},
		{"base", `{"r": 4}`, "setting r is 4 in the trainer, but 8 in the job"},
		{"weights", "{}",
			"model.safetensors differs: the job's base is 'base', and the trainer's is 'weights'"},
		{"tokeniser", "{}", "tokenizer.json differs"},
		{"plain", "{}", "chat_template.jinja is missing"},
	} {
		wantErrorWith(t, score(l.serve(t, "own", c.base, c.settings), l.path("own")), c.want)
	}
}

// After training, the scores and the greedy replies are those of peft with the exported adapter.
func checkSameAsPeft(t *testing.T, l *languageTrainers, p *Program) {
	s, m := replySession(t, p, l.path("start"), nil, dialogue...)
	var params []float32
	local := fedavg.LocalConfig{Steps: 70, Batch: 3, Rate: .02, Mu: 1e-4}
	_, _, err := s.Train(t.Context(), local,
		func(_ int, part []float32) { params = append(params, part...) })
	if err != nil {
		t.Fatal(err)
	}
	m.Params = params
	file, err := m.Export()
	// Saving the own trainer's file wrote an adapter_config.json with the same settings.
	err = errors.Join(err, os.WriteFile(l.path("adapter_model.safetensors"), file, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	texts := append(slices.Clone(dialogue), "unseen", "No idea.", strings.Repeat("long ", 30), "x")
	var want []struct {
		Loss, Count float64
		Text        string
	}
	if err := l.try(&want, append([]string{"reference", "."}, texts...)...); err != nil {
		t.Fatal(err)
	}
	s, _ = replySession(t, p, l.path("start"), params, texts...)
	scores, err := scoresOf(t, s)
	if err != nil || len(scores) != 2*len(want) {
		t.Fatal(scores, want, err)
	}
	for i, w := range want {
		if math.Abs(float64(scores[2*i])-w.Loss) > 1e-3 || float64(scores[2*i+1]) != w.Count {
			t.Errorf("row %d: scores %v, want %+v", i, scores[2*i:2*i+2], w)
		}
		s, _ = replySession(t, p, l.path("start"), params, texts[2*i], "")
		text, result, err := replyTo(t, s, generation.Options{MaxTokens: 30})
		if err != nil || text != w.Text {
			t.Errorf("row %d: reply %q, want %q: %v", i, text, w.Text, err)
		}
		ended := result.Finish == generation.Stop && result.ReplyTokens == len(text)
		if 2*i < len(dialogue) && (text != texts[2*i+1] || !ended) {
			t.Errorf("row %d was not learnt: %q, %+v", i, text, result)
		}
	}
}

func checkLanguageLimits(t *testing.T, l *languageTrainers, p *Program) {
	long := strings.Repeat("a", 3000)
	s, _ := replySession(t, p, l.path("start"), nil, long, "b", long, long)
	if got, err := scoresOf(t, s); err != nil || got[1] != 2 || got[3] != 128 { // half the context
		t.Errorf("long rows: %v, %v", got, err)
	}
	user := generation.Message{Role: "user", Content: "hi"}
	for finish, messages := range map[string][]generation.Message{
		generation.PromptTooLong:   nil,
		generation.InvalidMessages: {user, {Role: "system", Content: "late"}},
		generation.Length:          {user},
	} {
		_, result, err := replyTo(t, s, generation.Options{Messages: messages, MaxTokens: 5})
		if err != nil || result.Finish != finish {
			t.Errorf("%+v, %v; want %s", result, err, finish)
		}
	}

	s, _ = replySession(t, p, l.path("start"), nil, "hi", "")
	gone := errors.New("the client has gone")
	result, err := s.Generate(t.Context(), s.X, generation.Options{MaxTokens: 200},
		func(string) error { return gone })
	if !errors.Is(err, gone) || result.ReplyTokens == 0 || result.ReplyTokens > 10 {
		t.Errorf("after a stop: %+v, %v", result, err)
	}
	var samples []string
	for _, seed := range []uint32{1, 1, 2} {
		text, _, err := replyTo(t, s,
			generation.Options{MaxTokens: 20, Temperature: 1, TopP: .9, Seed: seed})
		if err != nil {
			t.Fatal(err)
		}
		samples = append(samples, text)
	}
	if samples[0] != samples[1] || samples[0] == samples[2] {
		t.Errorf("the seeds 1, 1 and 2 give %q", samples)
	}
}

// One process serves adapters with different settings, and refuses what it does not know.
func checkLanguageJobs(t *testing.T, l *languageTrainers, p *Program) {
	score := func(p *Program, start string) ([]float32, error) {
		s, _ := replySession(t, p, start, nil, dialogue...)
		return scoresOf(t, s)
	}
	l.run(t, "shipped", "base", "--save", "wide", "--rank", "2", "--targets", "all-linear")
	untuned, _ := score(p, l.path("start"))
	for _, name := range []string{"wide", "own", "start"} {
		if got, err := score(p, l.path(name)); err != nil || !near(got, untuned) {
			t.Errorf("%s: scores %v, want %v: %v", name, got, untuned, err)
		}
	}
	for name, value := range map[string]any{
		"use_dora": true, "megatron_config": map[string]int{"a": 1}, "init_lora_weights": "pissa",
		"target_modules": ".*_proj", "r": 1 << 20, "peft_type": "XLORA", "unheard_of": 1,
	} {
		_, err := score(p, l.withSetting(t, name, value))
		wantErrorWith(t, err, "adapter setting "+name+" is")
	}
	_, err := score(p, l.path("older"))
	wantErrorWith(t, err, "no adapter description")
	_, _, err = trained(t.Context(), p, startOf(t, model.Architecture{Model: l.path("start")}), "",
		fedavg.LocalConfig{Epochs: 1})
	wantErrorWith(t, err, "label is not a text")
	_, err = score(l.serve(t, "shipped", "weights"), l.path("start"))
	wantErrorWith(t, err, "model.safetensors differs")
}
