"""Kafka's wire protocol, byte-compatible with Kafka.

schemas     message definitions in Kafka's JSON format, two files per API
generate    compiles the schemas into `messages`
messages    the generated classes and codecs, and the tables of APIs; only the relay needs `messages.client_apis`
message     base classes of messages
primitives  encoders and decoders of Kafka's primitive types
codec       encodes and decodes message bodies
records     record batches
compression decompresses a batch's records
headers     request and response headers
topic_ids   converts topic ids between their znode and wire forms
errors      error codes
api_names   the names of all of Kafka's APIs
frames      length-prefixed frames on a stream
client      a client with one request in flight
rejections  responses that carry only an error
server      decodes requests, calls handlers and sends responses
"""
