package fedavg

import (
	"context"

	"choir.example/internal/config/setting"
	"choir.example/model"
)

// fedDF averages the nodes' models and then distils their ensemble into the average (Lin et al.
// 2020, "Ensemble Distillation for Robust Model Fusion in Federated Learning", Algorithm 1). The
// teacher is the mean of all models' logits on public unlabelled inputs. The student starts from
// the FedAvg result and is trained on the teacher's predictions, with Adam and a cosine schedule.
// The paper chooses the number of steps on a validation set; here the Epochs field sets it.
//
// The exact result of this training depends on the processor. Two coordinators could therefore
// compute different models from the same updates, so only one coordinator computes the model.
type fedDF struct {
	FedAvg
	Epochs       int     // number of passes over the public inputs
	LearningRate float64 // Adam's learning rate
}

// distilBatch is the batch size for distillation, as in §4 of the FedDF paper.
const distilBatch = 128

// Needs implements Strategy.
func (f fedDF) Needs() Needs { return Needs{Uniform: f.Uniform, Each: true, Public: true} }

// Server implements Strategy.
func (f fedDF) Server(r *Round) error {
	if err := f.FedAvg.Server(r); err != nil {
		return err
	}
	network, err := r.Network.Distilling()
	if err != nil {
		return err
	}
	student, err := model.NewTrainer(network, distilBatch)
	if err != nil {
		return err
	}
	params := r.withFrozen(r.Next)
	_, err = student.Train(context.Background(), params, r.Public, r.softTargets(), model.TrainConfig{
		Epochs: f.Epochs, Rate: f.LearningRate, Optimiser: model.Optimiser{Kind: "adam"},
		Schedule: model.Schedule{Kind: "cosine"},
	})
	r.trainable.gather(r.Next[:0], params)
	return err
}

// softTargets returns the distillation targets for the public inputs. They are the probabilities
// computed from the mean of all node models' logits.
func (r *Round) softTargets() []float32 {
	n := r.Network
	sum := make([]float64, len(r.Public)/n.Inputs()*n.Outputs())
	params, out := make([]float32, len(r.Global)), make([]float32, len(sum))
	for _, u := range r.Each {
		for i, d := range u.Delta {
			params[i] = r.Global[i] + d
		}
		model.NewPredictor(n, r.withFrozen(params)).Predict(r.Public, out)
		for i, z := range out {
			sum[i] += float64(z)
		}
	}
	for i, z := range sum {
		out[i] = float32(z / float64(len(r.Each)))
	}
	n.Soften(out)
	return out
}

// Check returns an error if the model's loss function does not support soft targets.
func (fedDF) Check(a *Algorithm) error {
	if _, err := a.Network.Distilling(); err != nil {
		return setting.Errorf("strategy", ": feddf: %w", err)
	}
	return a.Network.CheckBatch(distilBatch)
}
