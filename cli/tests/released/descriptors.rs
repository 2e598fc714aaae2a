//! Decodes gRPC messages to JSON with the descriptors of a release. Fields added later are therefore ignored,
//! while changed and removed fields cause a difference.

use super::stable;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{FileDescriptorProto, FileDescriptorSet};
use prost_reflect::{DescriptorPool, DynamicMessage, MapKey, MessageDescriptor, Value as Field};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use tonic::transport::Channel;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, server_reflection_request::MessageRequest,
    server_reflection_response::MessageResponse,
};

/// The protobuf descriptors of a release.
pub struct Descriptors(pub DescriptorPool);

impl Descriptors {
    pub fn read(descriptors: &[u8]) -> Self {
        Self(DescriptorPool::decode(descriptors).unwrap())
    }

    fn message(&self, method: &str, is_request: bool) -> Option<MessageDescriptor> {
        let (service, name) = method.trim_start_matches('/').split_once('/')?;
        let method = self.0.get_service_by_name(service)?.methods().find(|known| known.name() == name)?;
        Some(if is_request { method.input() } else { method.output() })
    }

    pub fn request(&self, method: &str, bytes: &[u8]) -> Value {
        json(self.message(method, true), bytes)
    }

    /// Decodes a response and removes its volatile fields.
    pub fn response(&self, method: &str, bytes: &[u8]) -> Value {
        stable::without_volatile(json(self.message(method, false), bytes))
    }
}

fn json(message: Option<MessageDescriptor>, bytes: &[u8]) -> Value {
    match message {
        Some(message) => json_of(&DynamicMessage::decode(message, bytes).unwrap()),
        None => text_or_hex(bytes),
    }
}

fn json_of(message: &DynamicMessage) -> Value {
    let fields: Map<String, Value> = message
        .fields()
        .map(|(field, value)| (field.name().to_owned(), json_of_field(&field, value)))
        .collect();
    Value::Object(fields)
}

fn json_of_field(field: &prost_reflect::FieldDescriptor, value: &Field) -> Value {
    match value {
        Field::Message(message) => json_of(message),
        Field::List(list) => list.iter().map(|value| json_of_field(field, value)).collect(),
        Field::Bytes(bytes) => text_or_hex(bytes),
        Field::String(text) => json!(text),
        Field::Bool(truth) => json!(truth),
        Field::I32(number) => json!(number),
        Field::I64(number) => json!(number),
        Field::U32(number) => json!(number),
        Field::U64(number) => json!(number),
        // Use the shortest decimal form. JSON has no NaN or infinity, so those become strings.
        Field::F32(number) if number.is_finite() => number.to_string().parse().unwrap(),
        Field::F32(number) => json!(number.to_string()),
        Field::F64(number) if number.is_finite() => json!(number),
        Field::F64(number) => json!(number.to_string()),
        Field::EnumNumber(number) => {
            let name = field
                .kind()
                .as_enum()
                .and_then(|kind| kind.get_value(*number))
                .map(|value| value.name().to_owned());
            name.map_or_else(|| json!(number), Value::String)
        }
        Field::Map(map) => {
            let text = |key: &MapKey| key.as_str().expect("all maps have text keys").to_owned();
            map.iter().map(|(key, value)| (text(key), json_of_field(field, value))).collect()
        }
    }
}

fn text_or_hex(bytes: &[u8]) -> Value {
    let text = std::str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.chars().any(|letter| letter.is_control() && !"\n\t".contains(letter)));
    text.map_or_else(|| json!({"hex": hex(bytes)}), |text| json!(text))
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

pub fn unhex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

/// Adds the descriptors of all services that a server lists through gRPC reflection.
pub async fn fetch(channel: &Channel, files: &mut BTreeMap<String, FileDescriptorProto>) {
    let list = match one(channel, MessageRequest::ListServices(String::new())).await {
        Some(MessageResponse::ListServicesResponse(list)) => list.service,
        other => panic!("{other:?}"),
    };
    let mut waiting: Vec<_> =
        list.into_iter().map(|service| MessageRequest::FileContainingSymbol(service.name)).collect();
    while let Some(request) = waiting.pop() {
        let Some(MessageResponse::FileDescriptorResponse(response)) = one(channel, request).await else {
            continue;
        };
        for file in response.file_descriptor_proto {
            let mut file = FileDescriptorProto::decode(file.as_slice()).unwrap();
            file.source_code_info = None;
            let needed = file.dependency.iter().filter(|name| !files.contains_key(*name));
            waiting.extend(needed.map(|name| MessageRequest::FileByFilename(name.clone())));
            files.insert(file.name().to_owned(), file);
        }
    }
}

/// Encodes descriptors in the form that [`Descriptors::read`] expects.
pub fn write(files: BTreeMap<String, FileDescriptorProto>) -> Vec<u8> {
    FileDescriptorSet { file: files.into_values().collect() }.encode_to_vec()
}

async fn one(channel: &Channel, request: MessageRequest) -> Option<MessageResponse> {
    let request = ServerReflectionRequest { host: String::new(), message_request: Some(request) };
    let mut client = ServerReflectionClient::new(channel.clone());
    client
        .server_reflection_info(tokio_stream::iter([request]))
        .await
        .unwrap()
        .into_inner()
        .message()
        .await
        .unwrap()?
        .message_response
}
