"""Encodes and decodes any message of Kafka's protocol by its definition.

A structure is a dict by field names, an array is a list, a UUID is 16 bytes, and null is None. A field that is not
given has its default. The key `_tags` of a structure holds the tagged fields that the definition lacks, as {tag:
bytes}.
"""

import struct
from dataclasses import dataclass

from testkit.definitions import NUMBERS


class DecodeError(ValueError):
    """Bytes do not fit the message's definition."""


@dataclass
class Verbatim:
    """Bytes that are written in place of a whole field, its length included."""

    content: bytes


def unsigned_varint(value):
    content = bytearray()
    while value > 0x7F:
        content.append(value & 0x7F | 0x80)
        value >>= 7
    content.append(value)
    return bytes(content)


def signed_varint(value):
    """A number of 64 bits in zigzag encoding."""
    return unsigned_varint((value << 1 ^ value >> 63) & 0xFFFFFFFFFFFFFFFF)


def sized(content):
    """A frame: the content behind its length."""
    return struct.pack(">i", len(content)) + content


class Encoder:
    """Appends to `content`. It writes a null even where none is allowed, because tests send such requests."""

    def __init__(self, message, version):
        self.message = message
        self.version = version
        self.is_flexible = version in message.flexible
        self.content = bytearray()
        # For the fuzzer: the position and size of each length, count and tag, and whether it is a varint.
        self.lengths = []

    def encode(self, values):
        self.write_structure(self.message.structure, values)
        return bytes(self.content)

    def write_structure(self, structure, values):
        """Ignores the values for which there is no field, so that one dict can serve several APIs and versions."""
        untagged, tagged = structure.layout(self.version)
        for field in untagged:
            self.write_field(field, values.get(field.name, field.default))
        if self.is_flexible:
            self.write_tagged_fields(tagged, values)

    def write_tagged_fields(self, fields, values):
        parts = {tag: (content, []) for tag, content in values.get("_tags", {}).items()}
        for field in fields:
            if field.name in values:
                inner = type(self)(self.message, self.version)
                inner.write_field(field, values[field.name])
                parts[field.tag] = inner.content, inner.lengths
        self.write_varint(len(parts))
        for tag, (content, lengths) in sorted(parts.items()):
            self.write_varint(tag)
            self.write_varint(len(content))
            self.lengths += [(len(self.content) + position, size, is_varint) for position, size, is_varint in lengths]
            self.content += content

    def write_field(self, field, value):
        if isinstance(value, Verbatim):
            self.content += value.content
        elif field.is_array:
            self.write_length(field, value, ">i")
            for element in value or ():
                self.write_element(field, element)
        elif field.structure and self.version in field.nullable:
            self.content += b"\xff" if value is None else b"\x01"
            if value is not None:
                self.write_element(field, value)
        else:
            self.write_element(field, value)

    def write_element(self, field, value):
        """Writes one element of an array, or the value of any other field."""
        if field.structure:
            self.write_structure(field.structure, value or {})
        elif field.type in NUMBERS:
            self.content += struct.pack(NUMBERS[field.type], value)
        elif field.type == "uuid":
            self.content += value
        else:
            if isinstance(value, str):
                value = value.encode("utf-8", "surrogateescape")
            self.write_length(field, value, ">h" if field.type == "string" else ">i")
            self.content += value or b""

    def write_length(self, field, value, classic_format):
        length = -1 if value is None else len(value)
        if self.is_flexible and not field.is_classic:
            self.write_varint(length + 1)
        else:
            self.lengths.append((len(self.content), struct.calcsize(classic_format), False))
            self.content += struct.pack(classic_format, length)

    def write_varint(self, value):
        encoded = unsigned_varint(value)
        self.lengths.append((len(self.content), len(encoded), True))
        self.content += encoded


class Decoder:
    """Reads `content` from `position` on, and raises DecodeError for whatever the definition does not allow."""

    # How `bytes.decode` treats a string that is not UTF-8.
    text_errors = "strict"

    def __init__(self, message, version, content, position=0):
        self.message = message
        self.version = version
        self.is_flexible = version in message.flexible
        self.content = content
        self.position = position

    @property
    def remaining(self):
        return len(self.content) - self.position

    def decode(self):
        values = self.read_structure(self.message.structure)
        if self.remaining:
            raise DecodeError(f"{self.remaining} bytes after the end of {self.message.name} v{self.version}")
        return values

    def read_structure(self, structure):
        untagged, tagged = structure.layout(self.version)
        values = {field.name: self.read_field(field) for field in untagged}
        if self.is_flexible:
            values |= self.read_tagged_fields(tagged)
        return values

    def read_tagged_fields(self, fields):
        values = {}
        previous = -1
        for _ in range(self.read_varint()):
            tag = self.read_varint()
            if tag <= previous:
                raise DecodeError(f"tag {tag} after tag {previous}")
            previous = tag
            content = self.read_bytes(self.read_varint())
            field = next((field for field in fields if field.tag == tag), None)
            if field is None:
                values.setdefault("_tags", {})[tag] = content
                continue
            inner = type(self)(self.message, self.version, content)
            values[field.name] = inner.read_field(field)
            if inner.remaining:
                raise DecodeError(f"tag {tag}: {inner.remaining} bytes too many")
        return values

    def read_field(self, field):
        if field.is_array:
            count = self.read_length(field, ">i")
            value = None if count is None else [self.read_element(field) for _ in range(count)]
        elif field.structure and self.version in field.nullable:
            is_null = self.read_number(">b") < 0
            value = None if is_null else self.read_element(field)
        else:
            value = self.read_element(field)
        if value is None and self.version not in field.nullable:
            raise DecodeError(f"{field.name}: null where the definition allows none")
        return value

    def read_element(self, field):
        if field.structure:
            return self.read_structure(field.structure)
        if field.type in NUMBERS:
            return self.read_number(NUMBERS[field.type])
        if field.type == "uuid":
            return self.read_bytes(16)
        length = self.read_length(field, ">h" if field.type == "string" else ">i")
        if length is None:
            return None
        content = self.read_bytes(length)
        return content.decode("utf-8", self.text_errors) if field.type == "string" else content

    def read_length(self, field, classic_format):
        """A length or a count, or None for null."""
        if self.is_flexible and not field.is_classic:
            length = self.read_varint() - 1
        else:
            length = self.read_number(classic_format)
        if not -1 <= length <= self.remaining:
            raise DecodeError(f"{field.name}: length {length} with {self.remaining} bytes left")
        return None if length == -1 else length

    def read_number(self, number_format):
        return struct.unpack(number_format, self.read_bytes(struct.calcsize(number_format)))[0]

    def read_varint(self):
        value = 0
        for shift in range(0, 35, 7):
            byte = self.read_bytes(1)[0]
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
        raise DecodeError("a varint is too long")

    def read_bytes(self, count):
        if count > self.remaining:
            raise DecodeError(f"{count} bytes are needed at {self.position}, but {self.remaining} are left")
        self.position += count
        return self.content[self.position - count : self.position]


class AnyTextDecoder(Decoder):
    """Accepts strings that are not UTF-8, in a form that encodes to the same bytes again."""

    text_errors = "surrogateescape"


class Codec:
    """Requests and responses, with their headers but without their lengths, by one set of definitions."""

    def __init__(self, messages, encoder=Encoder, decoder=Decoder):
        self.messages = {message.name: message for message in messages}
        self.requests = {message.api: message for message in messages if message.name.endswith("Request")}
        self.api_names = {request.key: api for api, request in self.requests.items()}
        self.encoder = encoder
        self.decoder = decoder

    def encode(self, name, version, values):
        return self.encoder(self.messages[name], version).encode(values)

    def request_header(self, api, version, correlation_id, client_id, tags=None):
        request = self.requests[api]
        # The two sets of definitions spell these names differently.
        names = self.messages["RequestHeader"].structure.by_name
        values = dict(zip(names, (request.key, version, correlation_id, client_id), strict=True))
        return self.encode("RequestHeader", 2 if version in request.flexible else 1, values | {"_tags": tags or {}})

    def encode_request(self, api, version, correlation_id, client_id, values, header_tags=None):
        header = self.request_header(api, version, correlation_id, client_id, header_tags)
        return header + self.encode(f"{api}Request", version, values)

    def encode_response(self, api, version, correlation_id, values):
        tags = b"\0" if self.response_header_has_tags(api, version) else b""
        return struct.pack(">i", correlation_id) + tags + self.encode(f"{api}Response", version, values)

    def response_header_has_tags(self, api, version):
        # A client must be able to read the error of ApiVersions whichever version it has sent (KIP-511).
        return api != "ApiVersions" and version in self.messages[f"{api}Response"].flexible

    def decode_response(self, api, version, content):
        """The correlation id and the values."""
        decoder = self.decoder(self.messages[f"{api}Response"], version, content)
        correlation_id = decoder.read_number(">i")
        if self.response_header_has_tags(api, version):
            decoder.read_tagged_fields([])
        return correlation_id, decoder.decode()
