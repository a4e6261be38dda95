package predictcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// FeedbackCommand is `choir feedback`.
type FeedbackCommand struct {
	serverFlag
	cli.OutputFlag
	ID      string   `arg:"" help:"The prediction's id."`
	Outcome string   `arg:"" help:"The actual outcome: true or false, a label, a number, a date, or an item."`
	Values  []string `arg:"" optional:"" help:"KEY=VALUE for each input. Needed only if the node no longer has the prediction." placeholder:"KEY=VALUE"`
	Model   string   `help:"The model that made the prediction. Required if you pass inputs and the node serves several models." placeholder:"NAME" identifier:""`
	And     []string `help:"Additional items in the same basket." placeholder:"ITEM"`
	Row     int      `help:"For a prediction with several rows: the row number, starting at 1." placeholder:"N"`
	Replace bool     `help:"Replace earlier feedback for this prediction with this outcome or basket."`
}

// Help returns the detailed text for --help.
func (FeedbackCommand) Help() string {
	return `The outcome and the prediction's inputs become a labelled example on this node, which is
used from the next round on. Each predicted row produces one example, or one for each item in a
basket. The node keeps the last 100,000 predictions for 24 hours, and loses them when it restarts.
If the node no longer has the prediction, pass the inputs again.

In a choir up directory with several shops, add --node NAME, here and to choir predict.

Example: choir feedback 2c09d30a2378d684816958b10c68cc7a yes`
}

// ChooseNode selects the node that receives the feedback. The KEY=VALUE inputs can identify the
// node by naming its shop.
func (c *FeedbackCommand) ChooseNode(t *cli.Terminal) error {
	if c.URL != "" { // --url already identifies the node, so the inputs do not have to name a shop.
		return c.ChooseNodeBy(t, c.Values)
	}
	return c.RequireNodeBy(t, c.Values)
}

// Run sends the outcome.
func (c *FeedbackCommand) Run(ctx context.Context, t *cli.Terminal) error {
	s, err := c.newClient()
	if err != nil {
		return err
	}
	names, err := c.models(ctx, t)
	if err != nil {
		return err
	}
	var taken node.FeedbackTaken
	// Try each model in turn, because only the model that made the prediction recognises the
	// prediction's id.
	for _, name := range names {
		if err = c.send(ctx, s, name, &taken); !errors.Is(err, node.ErrUnknownPrediction) {
			break
		}
	}
	if errors.Is(err, node.ErrUnknownPrediction) && c.HasSeveralShops() {
		return usererr.WithHint(
			fmt.Errorf("%w; another shop's node made the prediction", node.ErrUnknownPrediction),
			"check that --node names the shop that made the prediction; only then pass the inputs "+
				"again: choir feedback ID yes KEY=VALUE … --node NAME")
	}
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, taken)
	}
	if taken.Warning != "" {
		fmt.Fprintf(t.Err, "choir: warning: %s\n", taken.Warning)
	}
	summary := fmt.Sprintf("%d examples stored", taken.Examples)
	if taken.Examples == 1 {
		summary = "1 example stored"
	}
	if c.Replace || taken.Corrected > 0 {
		summary += fmt.Sprintf(", %d corrected", taken.Corrected)
	}
	if taken.Matured > 0 {
		summary += fmt.Sprintf(", %d matured", taken.Matured)
	}
	if taken.Waiting > 0 {
		summary += fmt.Sprintf(", %d waiting (report again after the label delay)", taken.Waiting)
	}
	if taken.Expired > 0 {
		summary += fmt.Sprintf(", %d skipped (older than the retention period)", taken.Expired)
	}
	if taken.Blocked > 0 {
		summary += fmt.Sprintf(", %d blocked (erased customers)", taken.Blocked)
	}
	if taken.StoredAs != "" {
		summary += "; the outcome is stored as " + taken.StoredAs
	}
	if taken.Grown != nil {
		summary += "; " + taken.Grown.String()
	}
	_, err = fmt.Fprintf(t.Out, "prediction %s of model %s: %s\n", taken.PredictionID, taken.Model,
		summary)
	return err
}

// send posts the feedback to one model's endpoint.
func (c *FeedbackCommand) send(
	ctx context.Context, s *predictionClient, model string, taken any,
) error {
	path, body := "/v2/models/"+url.PathEscape(model), c.body()
	if len(c.Values) > 0 {
		inputs, err := s.inputs(ctx, path, c.Values)
		if err != nil {
			return err
		}
		body["inputs"] = inputs.columns
	}
	return s.call(ctx, http.MethodPost, path+"/feedback", body, taken)
}

// body returns the feedback request without the inputs.
func (c *FeedbackCommand) body() map[string]any {
	body := map[string]any{"prediction_id": c.ID, "outcome": c.Outcome}
	if len(c.And) > 0 {
		body["outcome"] = [][]string{append([]string{c.Outcome}, c.And...)}
	}
	if c.Row != 0 {
		body["row"] = c.Row
	}
	if c.Replace {
		body["replace"] = true
	}
	return body
}

// models returns the model given by --model or, without the flag, all of the node's models that
// could have made the prediction.
func (c *FeedbackCommand) models(ctx context.Context, t *cli.Terminal) (names []string, _ error) {
	if c.Model != "" {
		return []string{c.Model}, nil
	}
	file, err := c.ReadConfig()
	if err != nil {
		return nil, err
	}
	status, err := localnode.Status(ctx, t, file)
	switch {
	case err != nil:
		return nil, err
	case len(status.Models) == 0:
		return nil, usererr.WithHint(errors.New("the node serves no model"),
			"run choir node status to check the node, or specify the model with --model")
	case len(status.Models) > 1 && len(c.Values) > 0:
		return nil, usererr.Usage("the node serves several models",
			"use --model to specify the model that made the prediction")
	}
	for _, m := range status.Models {
		names = append(names, m.Name)
	}
	return names, nil
}
