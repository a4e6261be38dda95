package inference

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model"
	"choir.example/node/internal/httptoken"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
)

// defaultServer returns a server with the default access rules on loopback, and the values of the
// Authorization header for its two token files.
func defaultServer(t *testing.T) (s *Server, c *stockClient, predict, full string) {
	t.Helper()
	cfg := Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0"}
	s, c = startGRPC(t, cfg, insecure.NewCredentials())
	return s, c, bearerIn(t, cfg.Dir, httptoken.PredictFile), bearerIn(t, cfg.Dir, tokenFile)
}

func bearerIn(t *testing.T, dir, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		t.Fatal(err)
	}
	return "Bearer " + strings.TrimSpace(string(text))
}

func TestStoredRowsNeedAToken(t *testing.T) {
	for name, serve := range map[string]func(*testing.T, *Server){
		"recommender": func(t *testing.T, s *Server) {
			s.deps.Store = storetest.Open(t, t.TempDir())
			s.Swap(shopServer(t).models()["toy"].model, 1, [32]byte{})
		},
		"forecast": func(t *testing.T, s *Server) { useForecast(t, s, teaLines) },
	} {
		t.Run(name, func(t *testing.T) {
			s, c, predict, full := defaultServer(t)
			serve(t, s)
			s.Measure(map[string]uint64{"toy": 9})
			check := func(credentials string, wantRefused bool) {
				t.Helper()
				for _, path := range []string{inferPath, scoresPath, chatPath} {
					w := ask(s.http.Handler, "POST", path,
						`{"model":"toy","messages":[{"role":"user","content":"hello"}]}`,
						setHeader("Authorization", credentials))
					if refused := w.Code == http.StatusUnauthorized; refused != wantRefused {
						t.Errorf("%s with %q: %d %s", path, credentials, w.Code, w.Body)
					}
				}
				ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", credentials)
				err := c.ask(ctx, t, "ModelInfer", `{"modelName":"toy"}`, new(map[string]any))
				if refused := status.Code(err) == codes.Unauthenticated; refused != wantRefused {
					t.Errorf("gRPC with %q: %v", credentials, err)
				}
			}
			check("", true)
			check("Bearer wrong", true)
			for _, got := range s.Servings() {
				if got.Failed > 0 {
					t.Errorf("refused callers count against the canary: %+v", got)
				}
			}
			check(predict, false)
			check(full, false)
			s.requireToken = new(false)
			check("", false)
		})
	}
}

func TestPersonalPredictionsNeedAToken(t *testing.T) {
	s, c, predict, full := defaultServer(t)
	s.Swap(nodetest.Model(t, "toy", 1), 7, [32]byte{})
	shared := fmt.Sprint(readReply(t, ask(s.http.Handler, "POST", inferPath, nodetest.Request, nil)).Outputs)
	s.deps.Personal = func(*model.Model) PersonalModel {
		return adjustFunc(func(_ []schemas.Row, outputs []float32) { outputs[0] += 3 })
	}
	_, personalID := s.personalModel(s.models()["toy"], nil)
	batch := scoring.EncodeRequest(scoring.Request{Model: personalID}, []schemas.Row{{30, 100, 0, 1, 0}})
	for credentials, want := range map[string]bool{"": false, "Bearer wrong": false, predict: true, full: true} {
		as := setHeader("Authorization", credentials)
		got := map[string]bool{}
		reply := readReply(t, ask(s.http.Handler, "POST", inferPath,
			`{"parameters":{"answer":"personal"},`+nodetest.Request[1:], as))
		got["answer"] = reply.Parameters["answer"] == personalAnswer
		got["outputs"] = fmt.Sprint(reply.Outputs) != shared

		var about scoring.Model
		if err := json.Unmarshal(ask(s.http.Handler, "GET", scoresPath, "", as).Body.Bytes(), &about); err != nil {
			t.Fatal(err)
		}
		got["id"] = about.Personal != ""
		got["scores"] = ask(s.http.Handler, "POST", scoresPath, string(batch), as).Code == http.StatusOK

		var message map[string]any
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", credentials)
		if err := c.ask(ctx, t, "ModelInfer", grpcContents, &message); err != nil {
			t.Fatal(err)
		}
		got["gRPC"] = strings.Contains(fmt.Sprint(message), personalAnswer)
		for what, personal := range got {
			if personal != want {
				t.Errorf("%s with %q: personal is %v", what, credentials, personal)
			}
		}
	}
}

func TestThePredictionTokenOnlyPredicts(t *testing.T) {
	s, _, predict, full := defaultServer(t)
	s.Swap(nodetest.Model(t, "toy", 1), 7, [32]byte{})
	s.requireToken = new(true)
	for route, predicts := range map[string]bool{
		"POST " + inferPath: true, "GET /v2/models/toy": true, "GET /v2/models/toy/forecast": true,
		"POST /v2/models/toy/feedback": false, "POST /v2/tables/toy/rows": false,
		"GET /v2/tables/toy/catalogue": false, "POST /v2/tables/toy/catalogue": false,
		"GET /v2/tables/toy/unavailable": false, "POST /v2/tables/toy/unavailable": false,
	} {
		method, path, _ := strings.Cut(route, " ")
		for credentials, want := range map[string]bool{predict: predicts, full: true} {
			w := ask(s.http.Handler, method, path, nodetest.Request, setHeader("Authorization", credentials))
			if admitted := w.Code != http.StatusUnauthorized; admitted != want {
				t.Errorf("%s, full token %v: %d %s", route, credentials == full, w.Code, w.Body)
			}
		}
	}
}

// A restore keeps the prediction tokens of both nodes valid. A new http.token revokes both.
func TestThePredictionTokenFollowsTheFullToken(t *testing.T) {
	_, _, adopted, full := defaultServer(t)
	cfg := Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0"}
	startGRPC(t, cfg, insecure.NewCredentials())
	own := bearerIn(t, cfg.Dir, httptoken.PredictFile)
	if err := httptoken.Adopt(cfg.Dir, strings.TrimPrefix(full, "Bearer ")); err != nil {
		t.Fatal(err)
	}
	if bearerIn(t, cfg.Dir, httptoken.PredictFile) != adopted {
		t.Error("the file lacks the adopted token")
	}
	restart := func(want access) {
		t.Helper()
		s, _ := startGRPC(t, cfg, insecure.NewCredentials())
		if s.tokenAccess(own) != want || s.tokenAccess(adopted) != want {
			t.Errorf("access is %v and %v, want %v", s.tokenAccess(own), s.tokenAccess(adopted), want)
		}
		if s.tokenAccess(bearerIn(t, cfg.Dir, httptoken.PredictFile)) != predictAccess {
			t.Error("the file's token cannot predict")
		}
	}
	restart(predictAccess)
	if err := os.Remove(filepath.Join(cfg.Dir, tokenFile)); err != nil {
		t.Fatal(err)
	}
	restart(noAccess)
}
