// Support answers a customer's questions about an order, in English or Chinese. A choir node
// predicts each question's intent, and the program fills that intent's reply from the order. If the
// model is unsure, the question goes to a person.
//
//	echo 'Where is my parcel?' | go run . -node http://127.0.0.1:8080 -order order.json
package main

import (
	"bufio"
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"text/template"
	"time"
	"unicode"
)

//go:embed replies.tmpl
var replyTemplates string

func main() {
	node := flag.String("node", "http://127.0.0.1:8080", "the node's prediction address")
	orderFile := flag.String("order", "order.json", "JSON file with the customer's order")
	flag.Parse()
	log.SetFlags(0)
	if flag.NArg() > 0 {
		log.Fatal("support: pass the questions on standard input, one per line")
	}
	if err := run(*node, *orderFile); err != nil {
		log.Fatal("support: ", err)
	}
}

// run prints one reply for each question on standard input.
func run(node, orderFile string) error {
	replies, err := template.New("replies").Option("missingkey=error").Parse(replyTemplates)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(orderFile)
	if err != nil {
		return err
	}
	var order map[string]string
	if err := json.Unmarshal(text, &order); err != nil {
		return fmt.Errorf("read %s: %w", orderFile, err)
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		question := strings.TrimSpace(lines.Text())
		if question == "" {
			continue
		}
		reply, err := answer(node, replies, order, question)
		if err != nil {
			// A real shop opens a ticket here. A failure must not leave the customer waiting.
			log.Print("handed over: ", err)
			if reply, err = fill(replies, "handover", order, question); err != nil {
				return err
			}
		}
		fmt.Println(reply)
	}
	return lines.Err()
}

// answer returns the reply to a question, or the reason why a person must answer it.
func answer(
	node string, replies *template.Template, order map[string]string, question string,
) (string, error) {
	intent, err := predictIntent(node, question)
	if err != nil {
		return "", err
	}
	if intent == "" {
		return "", errors.New("the model is unsure")
	}
	return fill(replies, intent, order, question)
}

// fill returns an intent's reply, in Chinese if the question has a Chinese character.
func fill(
	replies *template.Template, intent string, order map[string]string, question string,
) (string, error) {
	language := "en"
	if strings.ContainsFunc(question, func(r rune) bool { return unicode.Is(unicode.Han, r) }) {
		language = "zh"
	}
	var reply strings.Builder
	err := replies.ExecuteTemplate(&reply, intent+"."+language, order)
	return "[" + intent + "] " + reply.String(), err
}

// predictIntent asks the node with the Open Inference Protocol. The intent is empty if its
// probability is below the job's `unsure` threshold.
func predictIntent(node, question string) (string, error) {
	type object = map[string]any
	request, err := json.Marshal(object{
		"inputs": []object{
			{"name": "text", "datatype": "BYTES", "shape": []int{1}, "data": []string{question}},
		},
		"outputs": []object{{"name": "label"}},
	})
	if err != nil {
		return "", err
	}
	client := http.Client{Timeout: 10 * time.Second}
	url := strings.TrimSuffix(node, "/") + "/v2/models/intent/infer"
	response, err := client.Post(url, "application/json", bytes.NewReader(request))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return "", err
	}
	var prediction struct{ Outputs []struct{ Data []string } }
	err = json.Unmarshal(body, &prediction)
	if err != nil || len(prediction.Outputs) != 1 || len(prediction.Outputs[0].Data) != 1 {
		return "", fmt.Errorf("predict: %s: %s", response.Status, bytes.TrimSpace(body))
	}
	return prediction.Outputs[0].Data[0], nil
}
