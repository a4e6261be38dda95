package internal_test

import (
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"

	"choir.example/internal/job/generation"
	"choir.example/node/internal/openai"
)

// received returns the text and the finish reason that a client reads from a reply's body.
func received(t *testing.T, body string) (text, finish string) {
	t.Helper()
	for event := range strings.SplitSeq(strings.TrimSuffix(body, "\n\ndata: [DONE]\n\n"), "\n\n") {
		var got struct {
			Choices []struct {
				Delta, Message struct{ Content string }
				Finish         string `json:"finish_reason"`
			}
		}
		if err := json.Unmarshal([]byte(strings.TrimPrefix(event, "data: ")), &got); err != nil {
			t.Fatalf("%q: %v", event, err)
		}
		text += got.Choices[0].Delta.Content + got.Choices[0].Message.Content
		finish = got.Choices[0].Finish
	}
	return text, finish
}

// divide splits a text after each character whose bit is set in cuts.
func divide(text string, cuts int) []string {
	pieces := []string{""}
	for i, c := range []rune(text) {
		pieces[len(pieces)-1] += string(c)
		if cuts>>i&1 == 1 {
			pieces = append(pieces, "")
		}
	}
	return pieces
}

func TestStopHoldsForEveryDivisionIntoPieces(t *testing.T) {
	for _, c := range []struct {
		text         string
		stops        []string
		want, finish string
	}{
		{"tea\n\nQ:", []string{"\n\n"}, "tea", "stop"},
		{"aaab!", []string{"aab"}, "a", "stop"},
		{"END.", []string{"END"}, "", "stop"},
		{"xabcd", []string{"abcd", "bc"}, "xa", "stop"},
		{"xabc", []string{"c", "abc"}, "x", "stop"},
		{"绿茶。好", []string{"。好", "绿色"}, "绿茶", "stop"},
		{"EN EN", []string{"END"}, "EN EN", "length"},
		{"tea", nil, "tea", "length"},
	} {
		for cuts := range 1 << len([]rune(c.text)) {
			for _, stream := range []bool{false, true} {
				w := httptest.NewRecorder()
				r := openai.Reply{Request: &openai.Request{Stop: c.stops, Stream: stream}, To: w}
				pieces := divide(c.text, cuts)
				for _, piece := range pieces {
					_ = r.Add(piece)
				}
				r.Finish(generation.Result{Finish: generation.Length})
				if text, finish := received(t, w.Body.String()); text != c.want ||
					finish != c.finish {
					t.Fatalf("%q, stop %q, stream %v: got %q and %s, want %q and %s",
						pieces, c.stops, stream, text, finish, c.want, c.finish)
				}
			}
		}
	}
}

func TestAStreamHoldsBackOnlyUndecidedText(t *testing.T) {
	w := httptest.NewRecorder()
	r := openai.Reply{Request: &openai.Request{Stop: []string{"END"}, Stream: true}, To: w}
	if err := r.Add("tea EN"); err != nil {
		t.Fatal(err)
	}
	if text, _ := received(t, strings.TrimSpace(w.Body.String())); text != "tea " {
		t.Errorf("the client has %q", text)
	}
}
