"""Writes bodies.jsonl and types.pb with encoders that share no code with ours.

Run here with: pip install fastavro grpcio-tools && python generate.py
"""
import base64
import datetime as dt
import io
import json
import struct
import subprocess
import sys
import uuid
from decimal import Decimal
from pathlib import Path

import fastavro
from google.protobuf import descriptor_pb2, message_factory, text_format

lines: list[str] = []


def add(body: bytes, shown: str, **schema: str) -> None:
    lines.append(json.dumps({**schema, "body": base64.b64encode(body).decode(), "shown": shown}) + "\n")


def avro(kind: object, value: object, shown: str) -> None:
    schema = {"type": "record", "name": "R", "fields": [{"name": "v", "type": kind}, {"name": "z", "type": "int"}]}
    out = io.BytesIO()
    fastavro.schemaless_writer(out, schema, {"v": value, "z": 1})
    add(out.getvalue(), '{"v":%s,"z":1}' % shown, avro=json.dumps(schema))


def logical(kind: str, name: str, **more: int) -> dict[str, object]:
    return {"type": kind, "logicalType": name, **more, **({"name": "F"} if kind == "fixed" else {})}


ID = uuid.UUID("123e4567-e89b-12d3-a456-426614174000")
LOCAL = dt.datetime(2026, 3, 1, 14, 5, 6, 789000)
UTC = LOCAL.replace(tzinfo=dt.timezone.utc)
MONEY = logical("bytes", "decimal", precision=38, scale=2)
for case in [
    ("null", None, "null"),
    ("boolean", True, "true"),
    ("int", -2**31, "-2147483648"),
    ("long", 2**63 - 1, "9223372036854775807"),
    ("long", -2**63, "-9223372036854775808"),
    ("float", 0.1, "0.1"),
    ("float", float("nan"), '"NaN"'),
    ("double", 1234567.25, "1234567.25"),
    ("double", 1e20, "1e+20"),
    ("double", float("-inf"), '"-Inf"'),
    ("string", "Müller <&>", '"Müller <&>"'),
    ("bytes", b"\xff\x00", '"/wA="'),
    ("bytes", b"", '""'),
    ({"type": "fixed", "name": "F", "size": 2}, b"\xff\x00", '"/wA="'),
    ({"type": "fixed", "name": "F", "size": 16}, bytes(16), '"AAAAAAAAAAAAAAAAAAAAAA=="'),
    ({"type": "enum", "name": "E", "symbols": ["NEW", "PAID"]}, "PAID", '"PAID"'),
    ({"type": "array", "items": "long"}, [], "[]"),
    ({"type": "array", "items": "null"}, [None] * 2, "[null,null]"),
    ({"type": "array", "items": "float"}, [0.1, float("inf")], '[0.1,"+Inf"]'),
    ({"type": "array", "items": logical("int", "time-millis")}, [dt.time(0, 0)], '["00:00:00"]'),
    ({"type": "map", "values": MONEY}, {"a": Decimal("1.50")}, '{"a":1.50}'),
    (["null", "string", "long"], 2**53 + 1, "9007199254740993"),
    (["null", "R"], {"v": None, "z": 2}, '{"v":null,"z":2}'),
    (["null", MONEY], Decimal("-12.30"), "-12.30"),
    (MONEY, Decimal("9007199254740993.00"), "9007199254740993.00"),
    (MONEY, Decimal("123456789012345678901234.56"), "123456789012345678901234.56"),
    (logical("bytes", "decimal", precision=4), Decimal("1200"), "1200"),
    (logical("fixed", "decimal", size=8, precision=9, scale=4), Decimal("-0.0100"), "-0.0100"),
    ({"type": "record", "name": "Two", "fields": [
        {"name": "a", "type": logical("fixed", "decimal", size=4, precision=6, scale=2)}, {"name": "b", "type": "F"},
    ]}, {"a": Decimal("1.00"), "b": Decimal("2.50")}, '{"a":1.00,"b":2.50}'),
    (logical("bytes", "big-decimal"), b"\x04\x04\xce\x04", "12.3"),
    (logical("string", "uuid"), ID, f'"{ID}"'),
    (logical("fixed", "uuid", size=16), ID.bytes, f'"{ID}"'),
    (logical("int", "date"), dt.date(1969, 12, 31), '"1969-12-31T00:00:00Z"'),
    (logical("int", "date"), 2**31 - 1, "2147483647"),
    (logical("int", "time-millis"), LOCAL.time(), '"14:05:06.789"'),
    (logical("int", "time-millis"), -1, "-1"),
    (logical("long", "time-micros"), dt.time(23, 59, 59, 999999), '"23:59:59.999999"'),
    (logical("long", "timestamp-millis"), UTC, '"2026-03-01T14:05:06.789Z"'),
    (logical("long", "timestamp-millis"), 2**63 - 1, "9223372036854775807"),
    (logical("long", "timestamp-millis"), 1772373906789000, "1772373906789000"),
    (logical("long", "timestamp-micros"), UTC.replace(year=1), '"0001-03-01T14:05:06.789Z"'),
    (logical("long", "timestamp-nanos"), -1, '"1969-12-31T23:59:59.999999999Z"'),
    (logical("long", "local-timestamp-millis"), LOCAL, '"2026-03-01T14:05:06.789"'),
    (logical("long", "local-timestamp-micros"), LOCAL, '"2026-03-01T14:05:06.789"'),
    (logical("long", "local-timestamp-nanos"), 1, '"1970-01-01T00:00:00.000000001"'),
    (logical("fixed", "duration", size=12), struct.pack("<III", 1, 2, 3), '{"Months":1,"Days":2,"Milliseconds":3}'),
    (logical("long", "unknown"), 7, "7"),
    (logical("string", "date"), "today", '"today"'),
]:
    avro(*case)

subprocess.run([sys.executable, "-m", "grpc_tools.protoc", "-I.", "--include_imports", "--descriptor_set_out=types.pb",
                "types.proto", "legacy.proto"], check=True)
types = message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(Path("types.pb").read_bytes()).file)
URL = "type.googleapis.com/"
for name, text, shown in [
    ("Int32", "v: -1", '"v":-1'),
    ("Int32", "", '"v":0'),
    ("Int64", "v: -9223372036854775808", '"v":-9223372036854775808'),
    ("Uint32", "v: 4294967295", '"v":4294967295'),
    ("Uint64", "v: 18446744073709551615", '"v":18446744073709551615'),
    ("Sint32", "v: -2", '"v":-2'),
    ("Sint64", "v: -9007199254740993", '"v":-9007199254740993'),
    ("Fixed32", "v: 4294967295", '"v":4294967295'),
    ("Fixed64", "v: 9007199254740993", '"v":9007199254740993'),
    ("Sfixed32", "v: -3", '"v":-3'),
    ("Sfixed64", "v: -4", '"v":-4'),
    ("Float", "v: 0.1", '"v":0.1'),
    ("Double", "v: 1e20", '"v":1e+20'),
    ("Double", "v: nan", '"v":"NaN"'),
    ("Bool", "", '"v":false'),
    ("String", 'v: "Müller"', '"v":"Müller"'),
    ("Bytes", r'v: "\377\0"', '"v":"/wA="'),
    ("Bytes", "", '"v":""'),
    ("Enum", "v: PAID", '"v":"PAID"'),
    ("Enum", "", '"v":"NEW"'),
    ("Enum", "v: 7", '"v":7'),
    ("List", "v: [-1, 9007199254740993]", '"v":[-1,9007199254740993]'),
    ("Map", "v { key: -9007199254740993 value: PAID }", '"v":{"-9007199254740993":"PAID"}'),
    ("BoolMap", 'v { key: true value: "" }', '"v":{"true":""}'),
    ("Choice", "v: 0", '"v":0'),
    ("Choice", 'w: ""', '"w":""'),
    ("Optional", "v: 0", '"v":0'),
    ("Optional", "", ""),
    ("Nested", "v {}", '"v":{"v":0}'),
    ("Timestamp", "v { seconds: 1772373906 nanos: 789000000 }", '"v":"2026-03-01T14:05:06.789Z"'),
    ("Timestamp", "v { seconds: 1772373906789 }", '"v":{"nanos":0,"seconds":1772373906789}'),
    ("Duration", "v { seconds: -1 nanos: -500000000 }", '"v":"-1.500s"'),
    ("Struct", 'v { fields { key: "a" value { list_value { values { null_value: NULL_VALUE } '
               'values { number_value: 1.5 } } } } }', '"v":{"a":[null,1.5]}'),
    ("Mask", 'v { paths: "order_id" paths: "a.b" }', '"v":"order_id,a.b"'),
    ("Empty", "v {}", '"v":{}'),
    ("Wrapper", "v { value: 9007199254740993 }", '"v":9007199254740993'),
    ("BytesWrapper", "v {}", '"v":""'),
    ("Any", r'v { type_url: "%st.Int64" value: "\10\7" }' % URL, '"v":{"@type":"%st.Int64","v":7}' % URL),
    ("Any", r'v { type_url: "%sgoogle.protobuf.Int64Value" value: "\10\7" }' % URL,
     '"v":{"@type":"%sgoogle.protobuf.Int64Value","value":7}' % URL),
    ("Any", r'v { type_url: "a/b.C" value: "\10\7" }', '"v":{"type_url":"a/b.C","value":"CAc="}'),
    ("Legacy", "Part { n: 1 }", '"part":{"n":1}'),
    ("Legacy", 'v: 5 [t.note]: "a"', '"[t.note]":"a","v":5'),
]:
    add(text_format.Parse(text, types["t." + name]()).SerializeToString(), "{%s}" % shown, protobuf="t." + name)

Path("bodies.jsonl").write_text("".join(lines))
