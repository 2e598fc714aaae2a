//! Reads tensors from a model's `model.safetensors`, checking that their shapes match the configuration and
//! that all values are finite.

use safetensors::tensor::{Dtype, SafeTensorError, SafeTensors};

/// A problem with the weights.
#[derive(Debug, thiserror::Error)]
pub(super) enum WeightsError {
    #[error("corrupt, truncated, or not a safetensors file: {0}")]
    File(#[from] SafeTensorError),
    #[error("tensor {name} is missing: the file belongs to a different model")]
    Missing { name: String },
    #[error("tensor {name} has shape {found:?}, but config.json specifies {wanted:?}")]
    Shape { name: String, found: Vec<usize>, wanted: Vec<usize> },
    #[error("tensor {name} has unsupported type {found}: only F32, F16 and BF16 are supported")]
    Type { name: String, found: String },
    #[error("tensor {name} has a value that is not finite: the file is corrupt")]
    NotFinite { name: String },
}

/// An opened file.
pub(super) struct Weights<'a> {
    file: SafeTensors<'a>,
}

impl<'a> Weights<'a> {
    pub(super) fn open(bytes: &'a [u8]) -> Result<Self, WeightsError> {
        Ok(Self { file: SafeTensors::deserialize(bytes)? })
    }

    /// Returns the numbers of the tensor `name`, which some files store as `bert.NAME`.
    pub(super) fn tensor(&self, name: &str, shape: &[usize]) -> Result<Vec<f32>, WeightsError> {
        let view = self.file.tensor(name).or_else(|_| self.file.tensor(&format!("bert.{name}")));
        let view = view.map_err(|_| WeightsError::Missing { name: name.to_owned() })?;
        if view.shape() != shape {
            return Err(WeightsError::Shape {
                name: name.to_owned(),
                found: view.shape().to_vec(),
                wanted: shape.to_vec(),
            });
        }
        let bytes = view.data();
        let numbers: Vec<f32> = match view.dtype() {
            Dtype::F32 => bytes.as_chunks::<4>().0.iter().map(|number| f32::from_le_bytes(*number)).collect(),
            Dtype::F16 => bytes
                .as_chunks::<2>()
                .0
                .iter()
                .map(|number| half::f16::from_le_bytes(*number).to_f32())
                .collect(),
            Dtype::BF16 => bytes
                .as_chunks::<2>()
                .0
                .iter()
                .map(|number| half::bf16::from_le_bytes(*number).to_f32())
                .collect(),
            other => return Err(WeightsError::Type { name: name.to_owned(), found: format!("{other:?}") }),
        };
        if !numbers.iter().all(|number| number.is_finite()) {
            return Err(WeightsError::NotFinite { name: name.to_owned() });
        }
        Ok(numbers)
    }
}
