package inference

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/job/generation"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/texttest"
	"choir.example/privacy/audit"
)

// These tests replace the trainer by a function. Package live tests the real one.

// echo replies with the question's length in bytes, which is the first feature, and the options.
func echo(
	_ context.Context, x []float32, o generation.Options, emit func(string) error,
) (generation.Result, error) {
	_ = emit(fmt.Sprint(x[0], " bytes"))
	return generation.Result{Finish: generation.Stop, PromptTokens: 3, ReplyTokens: 2},
		emit(fmt.Sprintf(", %d messages, %d tokens", len(o.Messages), o.MaxTokens))
}

// serveTexts serves release 8 of a model "toy" with a text label.
func serveTexts(t *testing.T, s *Server, generate generation.Func, moreColumns ...string) {
	t.Helper()
	const kept = `"kind":"text","keep":true,` + texttest.Hashes
	text := `{"name":"replies","unit":"row","label":"reply","columns":[
		{"name":"question",` + kept + `},{"name":"reply","required":true,` + kept + `}` +
		strings.Join(moreColumns, "") + `]}`
	table := &schemas.Schema{}
	if err := json.Unmarshal([]byte(text), table); err != nil {
		t.Fatal(err)
	}
	table.Complete()
	s.deps.Store = storetest.Open(t, t.TempDir())
	view, err := table.WithoutKeys().WithInputs(textvalue.Inputs)
	if err != nil || s.deps.Store.SetSchema(table) != nil {
		t.Fatal("cannot create the table", err)
	}
	m := texttest.Model(t, view)
	m.External = &model.External{Generate: generate}
	s.Swap(m, 8, [32]byte{})
}

func chatBody(question, options string) string {
	return fmt.Sprintf(`{"model":"toy","messages":[{"role":"user","content":%q}]%s}`, question, options)
}

func TestChatLimitsAndOptions(t *testing.T) {
	s := answeringServer(t)
	if w := ask(s.handler(), "POST", chatPath, chatBody("hi", ""), nil); w.Code != 400 {
		t.Errorf("a classifier replies with %d %s", w.Code, w.Body)
	}
	serveTexts(t, s, echo)
	with := func(messages string) string { return `{"model":"toy","messages":[` + messages + `]}` }
	long := `{"role":"user","content":"` + strings.Repeat("secret", 500) + `"}`
	const parts = `{"role":"user","content":[{"type":"text","text":"ab"}]}`
	const tool = `{"type":"function","function":{"name":"secret"}}`
	const tools = `,"tools":[` + tool + `]`
	allowed := func(mode string) string {
		return tools + `,"tool_choice":{"type":"allowed_tools","allowed_tools":{"mode":"` + mode + `"}}`
	}
	for body, want := range map[string]string{
		chatBody("tea?", `,"n":1,"stop":null,"user":"u"`):   "4 bytes, 1 messages, 256 tokens",
		chatBody("tea?", `,"max_completion_tokens":9`):      "9 tokens",
		with(`{"role":"developer","content":"x"},` + parts): "2 bytes, 2 messages",

		chatBody("tea?", `,"max_tokens":128000`):                "1024 tokens",
		chatBody("tea?", `,"max_completion_tokens":1025`):       "1024 tokens",
		chatBody("tea?", `,"stop":"s, 1"`):                      `"content":"4 byte"`,
		chatBody("tea?", `,"stop":["","x"," m"]`):               `"content":"4 bytes, 1"`,
		chatBody("tea?", `,"user":"u","safety_identifier":"u"`): "4 bytes",

		chatBody("tea?", tools):                         "4 bytes",
		chatBody("tea?", tools+`,"tool_choice":"none"`): "4 bytes",
		chatBody("tea?", tools+`,"tool_choice":"auto"`): "4 bytes",
		chatBody("tea?", allowed("auto")):               "4 bytes",
		chatBody("tea?", `,"functions":[{"name":"f"}]`): "4 bytes",

		chatBody("tea?", tools+`,"tool_choice":"required"`):    "tool_choice forces a call",
		chatBody("tea?", tools+`,"tool_choice":`+tool):         "tool_choice forces a call",
		chatBody("tea?", allowed("required")):                  "tool_choice forces a call",
		chatBody("tea?", `,"function_call":{"name":"secret"}`): "function_call forces a call",

		chatBody("tea?", `,"user":"secret","safety_identifier":"u"`):    "differ",
		chatBody("tea?", `,"stop":["secret",1]`):                        "expected a string",
		chatBody("tea?", `,"stop":"`+strings.Repeat("secret", 43)+`"`):  "at most 256 bytes",
		chatBody("tea?", `,"stop":[`+strings.Repeat(`"a",`, 16)+`"a"]`): "at most 16 strings",

		chatBody("secret", `,"max_tokens":0`):                    "expected at least 1",
		chatBody("secret", `,"max_tokens":"secret"`):             "max_tokens has the wrong type",
		chatBody("secret", `,"temperature":3`):                   "expected 0 to 2",
		chatBody("secret", `,"n":2`):                             "n is not supported",
		chatBody(strings.Repeat("secret", 513), ""):              "expected at most 3072",
		with(strings.Repeat(long+",", 5) + long):                 "expected at most 16384",
		with(""):                                                 "expected 1 to 64",
		with(`{"role":"assistant","content":"secret"}`):          "must have the role user",
		with(`{"role":"secret","content":"secret"}`):             "expected the role",
		with(`{"role":"user","content":[{"type":"image_url"}]}`): "parts of type text",
	} {
		got := ask(s.handler(), "POST", chatPath, body, nil).Body.String()
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%.100s: got %s, want %q", body, got, want)
		}
	}
}

func TestRoutesUnderV1HaveOpenAIsForm(t *testing.T) {
	s := answeringServer(t)
	check := func(method, path string, code int, want string) {
		t.Helper()
		w := ask(s.handler(), method, path, "", nil)
		if w.Code != code || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s %s: got %d %s, want %d %s", method, path, w.Code, w.Body, code, want)
		}
	}
	check("GET", "/v1/models/toy", 404, "does not reply to texts")
	serveTexts(t, s, echo)
	check("GET", "/v1/models/toy", 200, `"id":"toy","object":"model"`)
	check("GET", "/v1/models/other", 404, `{"error":{"code":"model"`)
	check("POST", "/v1/responses", 404, `{"error":{"code":"path"`)
	check("GET", "/v1", 404, `{"error":{"code":"path"`)
	check("DELETE", "/v1/models/toy", 405, `{"error":{"code":"method"`)
}

func TestAPageCanReadWhenToRetry(t *testing.T) {
	s := answeringServer(t)
	serveTexts(t, s, echo)
	s.origins = []string{"https://shop.example"}
	s.generations.length = maxGenerations
	s.generations.since = s.deps.Now()
	for path, body := range map[string]string{chatPath: chatBody("hi", ""),
		inferPath: `{"inputs":[{"name":"question","datatype":"BYTES","shape":[1],"data":["hi"]}]}`} {
		w := ask(s.handler(), "POST", path, body,
			func(r *http.Request) { r.Header.Set("Origin", s.origins[0]) })
		if h := w.Header(); w.Code != 429 || h.Get("Retry-After") == "" ||
			!strings.Contains(h.Get("Access-Control-Expose-Headers"), "Retry-After") {
			t.Errorf("%s: %d, %v", path, w.Code, h)
		}
	}
}

// Replies of equal length differ only after the label's first value.
func TestFeedbackStoresAndCorrectsAReply(t *testing.T) {
	s := answeringServer(t)
	serveTexts(t, s, echo)
	var reply struct{ ID string }
	w := ask(s.handler(), "POST", chatPath, chatBody("tea?", ""), nil)
	if err := json.Unmarshal(w.Body.Bytes(), &reply); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		outcome string
		code    int
		stored  string
	}{{`"Green tea"`, 200, "Green tea"}, {`"Black tea"`, 409, "Green tea"},
		{`"Black tea","replace":true`, 200, "Black tea"}, {`"","replace":true`, 400, "Black tea"}} {
		w := ask(s.handler(), "POST", feedbackPath,
			fmt.Sprintf(`{"prediction_id":%q,"outcome":%s}`, reply.ID, step.outcome), s.token.show)
		rows, err := storetest.Rows(s.deps.Store, nil)
		if w.Code != step.code || err != nil || len(rows) != 1 {
			t.Fatalf("%s: %d %s; %d rows, %v", step.outcome, w.Code, w.Body, len(rows), err)
		}
		text := func(row schemas.Row) string {
			return textvalue.TextOf(row) + textvalue.TextOf(row[textvalue.Values:])
		}
		if got := text(rows[0]); got != "tea?"+step.stored {
			t.Errorf("%s: the row is %q", step.outcome, got)
		}
	}
}

// Like any other feedback without a customer, that for a chat without a user is a guest's.
func TestFeedbackForAChatBelongsToItsUserOrAGuest(t *testing.T) {
	for required, guests := range map[bool]int{false: 1, true: 0} {
		s := answeringServer(t)
		serveTexts(t, s, echo,
			fmt.Sprintf(`,{"name":"customer","owner":true,"required":%t}`, required))
		for _, user := range []string{`,"user":"ann"`, ""} {
			var reply struct{ ID string }
			w := ask(s.handler(), "POST", chatPath, chatBody("tea?", user), nil)
			if err := json.Unmarshal(w.Body.Bytes(), &reply); err != nil || w.Code != 200 {
				t.Fatalf("required %t, %q: %d %s", required, user, w.Code, w.Body)
			}
			if _, err := s.addFeedback(Feedback{PredictionID: reply.ID, Outcome: "Green"}); err != nil {
				t.Fatal(err)
			}
		}
		rows, err := storetest.Rows(s.deps.Store, nil)
		at, _ := s.deps.Store.Schema().Place("customer")
		others := slices.DeleteFunc(slices.Clone(rows),
			func(row schemas.Row) bool { return row[at] == schemas.HashOwner("ann") })
		if err != nil || len(rows) != 1+guests || len(others) != guests {
			t.Errorf("required %t: %d rows, of which %d are not Ann's, %v", required, len(rows),
				len(others), err)
		}
	}
}

func TestGenerationsAreBoundedAndStopped(t *testing.T) {
	s, next := answeringServer(t), make(chan struct{})
	var running sync.WaitGroup
	serveTexts(t, s, func(
		ctx context.Context, _ []float32, _ generation.Options, emit func(string) error,
	) (r generation.Result, err error) {
		defer running.Done()
		for err = emit("word"); err == nil; err = emit("word") {
			select {
			case <-ctx.Done():
				return r, ctx.Err()
			case <-next:
			}
		}
		return r, err
	})
	server := httptest.NewServer(s.handler())
	defer server.Close()
	post := func() *http.Response {
		r, err := http.Post(server.URL+chatPath, "", strings.NewReader(chatBody("hi", `,"stream":true`)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Body.Close() })
		return r
	}
	running.Add(maxGenerations)
	var streams []*http.Response
	for range maxGenerations {
		streams = append(streams, post())
	}
	if r := post(); r.StatusCode != http.StatusTooManyRequests ||
		r.Header.Get("Retry-After") == "" {
		t.Errorf("one request too many gets %s, %v", r.Status, r.Header)
	}
	for _, r := range streams[1:] {
		_ = r.Body.Close()
	}
	s.Swap(nodetest.Model(t, "toy", 1), 9, [32]byte{9})
	s.Recall(&audit.Order{Model: "toy", Version: 8, Blobs: [][32]byte{{}}})
	var last string
	read := make(chan struct{})
	go func() {
		defer close(read)
		for lines := bufio.NewScanner(streams[0].Body); lines.Scan(); {
			last += lines.Text()
		}
	}()
	for waiting := true; waiting; {
		select {
		case next <- struct{}{}:
		case <-read:
			waiting = false
		}
	}
	running.Wait()
	if !strings.Contains(last, "recalled") || strings.Contains(last, "[DONE]") {
		t.Errorf("after a recall, the stream is %s", last)
	}
}

func TestADisconnectCancelsTheGeneration(t *testing.T) {
	s, cancelled := answeringServer(t), make(chan struct{})
	client, leave := context.WithCancel(t.Context())
	serveTexts(t, s, func(
		ctx context.Context, _ []float32, _ generation.Options, _ func(string) error,
	) (generation.Result, error) {
		leave()
		<-ctx.Done()
		cancelled <- struct{}{}
		return generation.Result{}, ctx.Err()
	})
	server := httptest.NewServer(s.handler())
	defer server.Close()
	for path, body := range map[string]string{chatPath: chatBody("hi", ""),
		inferPath: `{"inputs":[{"name":"question","datatype":"BYTES","shape":[1],"data":["hi"]}]}`} {
		r, _ := http.NewRequestWithContext(client, "POST", server.URL+path, strings.NewReader(body))
		if _, err := http.DefaultClient.Do(r); err == nil {
			t.Fatalf("%s: the request was answered", path)
		}
		<-cancelled
		client, leave = context.WithCancel(t.Context())
	}
	leave()
}
