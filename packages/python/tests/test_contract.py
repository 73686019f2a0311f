"""Checks the package against the engine's OpenAPI document.

Every public method of Cluster is called with a value for each parameter. The test compares the
requests, the parameters' types and the declared result with the document, and responds with
nothing but what the document describes.
"""

import inspect
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints
from urllib.request import ProxyHandler, build_opener

import pytest

from holdfast_kafka import Cluster, start_cluster, types

Schema = dict[str, Any]

JSON_TYPES = {str: "string", int: "integer", float: "number", bool: "boolean", type(None): "null"}
# `call` knows no operation, `assert_no_data_loss` runs the command line, and the URL is no method.
METHODS = sorted(
    {name for name in vars(Cluster) if not name.startswith("_")}
    - {"call", "assert_no_data_loss", "schema_registry_url"}
)
# The input `failedWrites` is a count or an upper bound. Each has a parameter, and a call takes one.
UPPER_BOUND = "max_failed_writes"


@pytest.fixture(scope="module")
def document() -> Any:
    with start_cluster(nodes=1) as cluster:
        return json.load(build_opener(ProxyHandler({})).open(f"{cluster.control_url}/openapi.json"))


@pytest.mark.parametrize("name", METHODS)
def test_a_method_agrees_with_the_document(document: Schema, name: str) -> None:
    check_method(document, name)


def test_the_error_codes_and_profiles_agree_with_the_document(document: Schema) -> None:
    error = schema_of(document["components"]["responses"]["Error"])
    assert set(error["required"]) == {"code", "message"}
    check_type(types.ErrorCode, error["properties"]["code"], "code")
    info = schema_of(document["paths"]["/v1/info"]["post"]["responses"]["200"])
    check_type(types.Profile, info["properties"]["profile"], "profile")


@pytest.mark.parametrize(
    ("name", "before", "after"),
    [
        ("power_off", '"/v1/power-off"', '"/v1/unplug"'),
        ("create_topic", '"replicationFactor"', '"copies"'),
        ("create_topic", '"required": ["topic"]', '"required": ["topic", "owner"]'),
        ("scenario", '"lost-ack", ', ""),
        ("scenario", '"lost-ack"', '"lost-ack", "new-scenario"'),
        ("scenario", '"metTraffic"', '"hit"'),
        ("audit", '"read-then-lost"', '"vanished"'),
        ("audit", '"remedy"', '"fix"'),
        ("remove_fault", '"hits": {"type": "integer"', '"hits": {"type": "string"'),
    ],
)
def test_the_check_notices_a_change(document: Schema, name: str, before: str, after: str) -> None:
    changed = json.loads(json.dumps(document).replace(before, after))
    with pytest.raises(Mismatch):
        check_method(changed, name)


class Mismatch(Exception):
    """The package and the document disagree."""


def require(condition: bool, message: str) -> None:
    if not condition:
        raise Mismatch(message)


class Response(dict[str, Any]):
    """A result that rejects the reading of an undocumented property."""

    def __missing__(self, key: str) -> None:
        raise Mismatch(f"The result has no property {key}")

    def get(self, key: str, default: object = None) -> Any:
        return self[key]


def check_method(document: Schema, name: str) -> None:
    calls: list[tuple[set[str], Schema, Schema]] = []

    class Recorder(Cluster):
        def call(self, operation: str, /, **input: object) -> Any:
            require(f"/v1/{operation}" in document["paths"], f"There is no operation {operation}")
            post = document["paths"][f"/v1/{operation}"]["post"]
            request = schema_of(post["requestBody"]) if "requestBody" in post else {}
            response = schema_of(post["responses"]["200"])
            unknown = input.keys() - properties_of(request)
            require(not unknown, f"{operation} has no input {unknown}")
            for variant in variants_of(request):
                missing = variant.get("required", []) - input.keys()
                require(not missing, f"{operation} needs the input {missing}")
            calls.append((set(input), request, response))
            # Each value is true, and serves as a list too.
            return Response({key: ["sample"] for key in properties_of(response)})

    method = getattr(Recorder("", ""), name)
    hints = get_type_hints(method)
    result = hints.pop("return")
    exercise(method)

    sent, request, response = calls[0]
    for parameter in parameters_of(method):
        first, *rest = parameter.name.split("_")
        key = first + "".join(word.title() for word in rest)
        require(key in sent, f"{name} does not send {key}")
        schema = {"anyOf": properties_of(request)[key]}
        if parameter.kind is parameter.VAR_POSITIONAL:
            schema = {"anyOf": [each["items"] for each in variants_of(schema)]}
        if key == "failedWrites":
            schema, bound = variants_of(schema)
            check_type(hints[UPPER_BOUND], bound["properties"]["atMost"], "atMost", is_input=True)
        check_type(hints[parameter.name], schema, key, is_input=True)
    if get_origin(result) is list:
        # The API wraps a list in an object with one property.
        (response,) = response["properties"].values()
    if result is not type(None) and get_origin(result) is not Iterator:
        check_type(result, response, name)


def parameters_of(method: Callable[..., object]) -> list[inspect.Parameter]:
    """Returns the parameters that one call can combine."""
    return [p for p in inspect.signature(method).parameters.values() if p.name != UPPER_BOUND]


def exercise(method: Callable[..., object]) -> None:
    """Calls a method. The block of a context manager ends once normally, and once by raising."""
    parameters = parameters_of(method)
    arguments: dict[str, Any] = {p.name: {} for p in parameters if p.kind is not p.VAR_POSITIONAL}
    if isinstance(method(**arguments), AbstractContextManager):
        manager: Any = method
        with suppress(AssertionError), manager(**arguments):
            pass
        with suppress(InterruptedError), manager(**arguments):
            raise InterruptedError


def check_type(hint: Any, schema: Schema, path: str, *, is_input: bool = False) -> None:
    """Checks that a Python type and a schema allow the same JSON types, names and properties."""
    members = get_args(hint) if get_origin(hint) is Union else (hint,)
    if is_input:
        members = tuple(member for member in members if member is not type(None))
    variants = variants_of(schema)
    declared = {json_type_of(member) for member in members}
    allowed = {name for each in variants for name in as_list(each["type"])}
    if "number" in allowed:
        declared.discard("integer")
    require(declared == allowed, f"{path} is {declared} here, but {allowed} in the document")

    for member in members:
        origin, arguments = get_origin(member), get_args(member)
        if origin is Literal:
            names = {name for each in variants for name in each.get("enum", [])}
            require(names == set(arguments), f"{path} differs in {names ^ set(arguments)}")
        elif origin in (list, Sequence):
            check_type(arguments[0], {"anyOf": [each["items"] for each in variants]}, path)
        elif origin is Mapping:
            check_type(arguments[1], variants[0]["additionalProperties"], path)
        elif json_type_of(member) == "object":
            for key, value in get_type_hints(member).items():
                is_present = all(key in each["required"] for each in variants)
                require(is_present, f"{path} does not always have the property {key}")
                check_type(value, {"anyOf": properties_of(schema)[key]}, f"{path}.{key}")


def json_type_of(hint: Any) -> str:
    if get_origin(hint) is Literal:
        return "string"
    return "array" if get_origin(hint) in (list, Sequence) else JSON_TYPES.get(hint, "object")


def as_list(value: str | list[str]) -> list[str]:
    return [value] if isinstance(value, str) else value


def schema_of(body: Schema) -> Schema:
    schema: Schema = body["content"]["application/json"]["schema"]
    return schema


def variants_of(schema: Schema) -> list[Schema]:
    """Flattens nested unions."""
    union = schema.get("anyOf") or schema.get("oneOf")
    return [each for member in union for each in variants_of(member)] if union else [schema]


def properties_of(schema: Schema) -> dict[str, list[Schema]]:
    """Returns each property's schemas, one for every variant that has the property."""
    properties: dict[str, list[Schema]] = {}
    for variant in variants_of(schema):
        for key, value in variant.get("properties", {}).items():
            properties.setdefault(key, []).append(value)
    return properties
