"""Prepares the files and trainers of language_test.go in the current folder.

Importing transformers takes seconds, so this process forks for each command. It reads one command
per line, as a JSON list, and answers each with a line of JSON.
"""

import json
import os
import shutil
import signal
import socket
import sys
import traceback
from typing import Any

import choir
import peft
import tiny_language
import torch
import transformers
from choir import language


def bases() -> None:
    tiny_language.write("base")
    tiny_language.write("weights", seed=1)
    for name in "moved", "tokeniser", "pickled", "plain", "adapter":
        shutil.copytree("base", name)
    with open("tokeniser/tokenizer.json", "a") as file:
        file.write("\n")
    os.remove("pickled/model.safetensors")
    torch.save(load("base").state_dict(), "pickled/pytorch_model.bin")
    os.remove("plain/chat_template.jinja")
    peft.LoraConfig().save_pretrained("adapter")


def load(base: str) -> Any:
    return transformers.AutoModelForCausalLM.from_pretrained(base)


def shipped(*arguments: str) -> None:
    sys.argv[1:] = arguments
    language.main()


def own(base: str, settings: str, *arguments: str) -> None:
    """Runs a user's own peft trainer. --older writes a file in the format of earlier releases."""
    net = peft.get_peft_model(load(base), peft.LoraConfig(
        **{"lora_alpha": 16, "target_modules": ["q_proj", "v_proj"], **json.loads(settings)}))
    if arguments[0] == "--older":
        choir._Tensors.save(choir._Peft(net), arguments[1], None)
        return
    choir.scorer(lambda model, x, y: (torch.ones(len(y)), [len(reply) for reply in y]))
    sys.argv[1:] = arguments
    choir.serve(net)


def reference(folder: str, *texts: str) -> list[dict[str, Any]]:
    """Returns what peft computes with an exported adapter, for pairs of question and reply."""
    tokeniser = transformers.AutoTokenizer.from_pretrained("base")
    net, results = peft.PeftModel.from_pretrained(load("base"), folder), []
    for question, reply in zip(texts[::2], texts[1::2], strict=False):
        prompt = tokeniser.encode(
            f"<|im_start|>user\n{question}<|im_end|>\n<|im_start|>assistant\n")
        answer = tokeniser.encode(reply + "<|im_end|>")
        loss = net(input_ids=torch.tensor([prompt + answer]),
                   labels=torch.tensor([[-100] * len(prompt) + answer])).loss.item()
        out = net.generate(input_ids=torch.tensor([prompt]), do_sample=False, max_new_tokens=30)
        results.append({"Loss": loss * len(answer), "Count": len(answer),
                        "Text": tokeniser.decode(out[0, len(prompt):], skip_special_tokens=True)})
    return results


def run(name: str, arguments: list[str], answers: Any) -> None:
    """Runs a command in a child. The child answers when it ends, or when it starts to listen."""
    listen: Any = socket.socket.listen

    def answer(**reply: object) -> None:
        if not answers.closed:  # the process of each connection also ends here
            print(json.dumps(reply), file=answers)
            answers.close()

    def listen_and_answer(listener: socket.socket) -> None:
        listen(listener)
        answer()

    socket.socket.listen = listen_and_answer  # type: ignore[assignment, method-assign]
    try:
        answer(Result=globals()[name](*arguments))
    except SystemExit as error:
        answer(Error=str(error))
    except Exception:
        answer(Error=traceback.format_exc())


def main() -> None:
    transformers.logging.disable_progress_bar()
    answers, children = os.fdopen(os.dup(1), "w"), []
    os.dup2(2, 1)
    for line in sys.stdin:
        name, *arguments = json.loads(line)
        children.append(os.fork())
        if children[-1] == 0:
            run(name, arguments, answers)
            os._exit(0)
    for child in children:
        os.kill(child, signal.SIGTERM)
        os.waitpid(child, 0)


if __name__ == "__main__":
    main()
