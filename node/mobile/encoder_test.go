package mobile_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// asks is a text schema with a placeholder for extra settings of its text column.
const asks = `{"name": "asks", "unit": "question", "label": "lost", "columns": [
	{"name": "question", "kind": "text", "encoder": "tiny"%s}, {"name": "lost", "kind": "boolean"}]}`

// submitWithEncoder sends the tiny encoder, and submits the job "lost".
func (s *shop) submitWithEncoder() {
	_, file := encodertest.New(s, 1)
	operator, err := s.Credential(seal.RoleOperator, "ada")
	s.ok(err)
	conn, err := rpc.Dial(s.Addresses()[0], s.network.Dialer("operator"),
		seal.ClientTLS(operator, s.Root(), time.Now, "h2", nil))
	s.ok(err)
	defer conn.Close()
	_, err = rpc.PutEncoder(s.Context(), choirv1.NewEncodersClient(conn), blob.ID(file), file,
		func(_, _ uint64) {})
	s.ok(err)

	var columns schemas.Schema
	resolved := fmt.Sprintf(`, "digest": %q, "dim": %d`, vectors.Digest(file), encodertest.Dim)
	s.ok(json.Unmarshal(fmt.Appendf(nil, asks, resolved), &columns))
	columns.Complete()
	spec := federation.Job("lost", &columns, &fedavg.Settings{
		Architecture: model.Architecture{Name: "logistic"},
		Local:        fedavg.LocalSettings{Epochs: 20}}, 2, 2, 0)
	spec.StudentRows, spec.GateInt8Ppm, spec.Protocol = 0, 1e6, protocol.Current
	_, err = s.Operator().SubmitJob(s.Context(), &choirv1.SubmitJobRequest{Spec: spec})
	s.ok(err)
}

func TestAppsTrainAndAnswerWithAnEncoder(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := newShop(t)
	rows := "question,lost\n" + strings.Repeat("my card is lost,true\nwhere is my parcel,false\n", 40)
	for _, n := range s.apps {
		s.ok(errors.Join(n.SetSchema(fmt.Sprintf(asks, "")), n.TrainNow()))
		s.says(`"added":80`)(n.AddRows("asks", rows, "first"))
	}
	s.submitWithEncoder()
	s.await("a release", tier.Timeout, func(st node.Status) bool { return len(st.Models) > 0 })

	n, lost := s.apps[0], `{"question": "my card is lost"}`
	got, other := s.read(n.Predict("lost", lost)),
		s.read(n.Predict("lost", `{"question": "where is my parcel"}`))
	if got.Outputs[0].Data[0] < .5 || other.Outputs[0].Data[0] > .5 {
		t.Errorf("a lost card gives %v, and a parcel %v", got, other)
	}
	s.says(`"examples":1`)(n.Feedback("lost",
		fmt.Sprintf(`{"prediction_id": %q, "outcome": true}`, got.Parameters["prediction_id"])))

	s.Kill(s.Coordinators()[0])
	s.ok(n.Close())
	again := s.read(s.open(s.configs[0]).Predict("lost", lost))
	if again.Outputs[0].Data[0] != got.Outputs[0].Data[0] {
		t.Errorf("after a restart it gives %v, want %v", again, got)
	}
}
