//go:build unix

package trainer

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// classifier follows peft's quick tour, with a tiny BERT as its checkpoint. It sets no seed, so
// each process initialises a different head. The job "stray" modifies the base model.
const classifier = `
import choir, os, sys, torch
from peft import AutoPeftModelForSequenceClassification, LoraConfig, TaskType, get_peft_model
from transformers import (AutoModelForSequenceClassification, BertConfig, BertModel, Trainer,
    TrainingArguments)
os.chdir(os.path.dirname(sys.argv[0]))
def logit(model, x):
    logits = model(input_ids=x.long()).logits
    return logits[:, 1] - logits[:, 0]
if sys.argv[1:] == ["load"]:
    net = AutoPeftModelForSequenceClassification.from_pretrained(".")
    print(logit(net, torch.tensor([[1, 2]])).item())
    sys.exit()
if "--save" in sys.argv:
    BertModel(BertConfig(vocab_size=9, hidden_size=8, num_hidden_layers=1, num_attention_heads=1,
        intermediate_size=8, max_position_embeddings=4, initializer_range=.5)).save_pretrained("bert")

base = AutoModelForSequenceClassification.from_pretrained("bert", num_labels=2)
net = get_peft_model(base, LoraConfig(task_type=TaskType.SEQ_CLS, inference_mode=False, r=2,
    lora_alpha=16, lora_dropout=0.1))
choir.predictor(logit)
@choir.trainer
def train(model, rows, task):
    if task.job == "stray":
        base.bert.pooler.dense.bias.data += 1
        return
    examples = [{"input_ids": ids.long(), "labels": int(label)} for x, y in rows for ids, label in zip(x, y)]
    arguments = TrainingArguments("out", learning_rate=task.learning_rate, num_train_epochs=task.epochs,
        save_strategy="no", report_to="none", use_cpu=True)
    Trainer(model=model, args=arguments, train_dataset=examples).train()
choir.serve(net)
`

// The standard peft classifier trains, and peft can load the export. The base model is still
// checked.
func TestTrainerOfPeftClassifier(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	dir := t.TempDir()
	command, start := python.Trainer(t, dir, "peft,transformers", classifier)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	first := predicted(t, p, m, 1, 2)
	local := fedavg.LocalConfig{Epochs: 3, Rate: .05}
	var err error
	_, m.Params, err = trained(t.Context(), p, m, "", local)
	// The query and the value have two matrices of 8×2 each, and the head has two outputs.
	if err != nil || len(m.Params) != 4*16+2*9 {
		t.Fatalf("%d parameters, %v", len(m.Params), err)
	}
	file, err := m.Export()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "adapter_model.safetensors"), file, 0o644); err != nil {
		t.Fatal(err)
	}
	load := exec.Command(command[0], command[1], "load")
	load.Stderr = t.Output()
	out, err := load.Output()
	got, _ := strconv.ParseFloat(strings.TrimSpace(string(out)), 32)
	want := predicted(t, p, m, 1, 2)
	if err != nil || !near([]float32{float32(got)}, want) || near(first, want) {
		t.Errorf("peft answers %s, want %v, and at first %v: %v", out, want, first, err)
	}
	if _, _, err = trained(t.Context(), p, m, "stray", local); err == nil {
		_, _, err = trained(t.Context(), p, m, "", local)
	}
	if err == nil || !strings.Contains(err.Error(), "pooler.dense.bias differs from the job's") {
		t.Errorf("with another base: %v", err)
	}
}
