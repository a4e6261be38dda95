"""Uses a node whose model "tags" repeats the question, and prints the id of a completion for eve."""

import sys
from concurrent.futures import ThreadPoolExecutor

import openai
from langchain_openai import ChatOpenAI

url = sys.argv[1]
client = openai.OpenAI(base_url=url, api_key="none")
TOOL = {"type": "function", "function": {"name": "now", "parameters": {"type": "object"}}}
TEXT = "EN tea END cake"


def ask(question=TEXT, **options):
    return client.chat.completions.create(
        model="tags", messages=[{"role": "user", "content": question}], **options)


def refused(error, words, call):
    try:
        call()
    except error as refusal:
        assert words in refusal.body["message"], refusal
    else:
        raise AssertionError(f"no error with {words!r}")


assert client.models.retrieve("tags") == client.models.list().data[0]
refused(openai.NotFoundError, "other", lambda: client.models.retrieve("other"))
refused(openai.NotFoundError, "/v1/chat/completions", lambda: client.responses.create(model="tags", input="Hi"))
refused(openai.BadRequestError, "forces a call", lambda: ask(tools=[TOOL], tool_choice="required"))
refused(openai.BadRequestError, "differ", lambda: ask(user="ann", safety_identifier="bob"))

for options in {}, {"tools": [TOOL]}, {"tools": [TOOL], "tool_choice": "none"}, {"stop": "cakes"}:
    assert ask(**options).choices[0].message.content == TEXT, options
capped = ask("a" * 2000, max_tokens=128000).choices[0]
assert (len(capped.message.content), capped.finish_reason) == (1024, "length"), capped

# The trainer stops at the sequence, and still reports its tokens.
whole = ask(stop="END")
assert (whole.choices[0].message.content, whole.choices[0].finish_reason) == ("EN tea ", "stop"), whole
assert (whole.usage.prompt_tokens, whole.usage.completion_tokens) == (len(TEXT), len("EN tea END")), whole
chunks = [chunk.choices[0] for chunk in ask(stop=["END"], stream=True)]
assert "".join(c.delta.content or "" for c in chunks) == "EN tea " and chunks[-1].finish_reason == "stop", chunks

chat = ChatOpenAI(base_url=url, api_key="none", model="tags")
assert chat.invoke(TEXT).content == TEXT
assert chat.invoke(TEXT, stop=["END"]).content == "EN tea "
assert "".join(chunk.content for chunk in chat.stream(TEXT, stop=["END"])) == "EN tea "
assert chat.invoke(TEXT, max_tokens=4096).content == TEXT
reply = chat.bind_tools([TOOL]).invoke(TEXT)
assert reply.content == TEXT and not reply.tool_calls, reply
refused(openai.BadRequestError, "forces a call", lambda: chat.bind_tools([TOOL], tool_choice="now").invoke(TEXT))


def ask_slowly(_):
    return client.chat.completions.with_raw_response.create(
        model="tags", messages=[{"role": "user", "content": "slow"}])


# Four requests too many arrive at once, and the client's two retries are enough.
with ThreadPoolExecutor(12) as pool:
    responses = list(pool.map(ask_slowly, range(12)))
assert all(r.parse().choices[0].message.content == "slow" for r in responses)
assert any(r.retries_taken for r in responses), "the queue was never full"

print(ask(safety_identifier="eve", stop="END").id)
