//! The layers of BERT (Devlin et al., 2018). A batch is one matrix with a row for each token of its texts.

use super::activation::{gelu, softmax};
use super::config::Config;
use super::matrix::{Matrix, add_product};
use super::weights::{Weights, WeightsError};

/// Tokens that the model has no embedding for, which only a corrupt tokenizer produces.
#[derive(Debug, thiserror::Error)]
pub(super) enum BertError {
    #[error("token {0} is not in the model's vocabulary")]
    Token(u32),
    #[error("a text has {0} tokens, more than the model has positions")]
    Length(usize),
}

/// A loaded model.
pub(super) struct Bert {
    words: Vec<f32>,
    positions: Vec<f32>,
    norm: LayerNorm,
    layers: Vec<Layer>,
    heads: usize,
    dimension: usize,
}

struct Layer {
    query: Linear,
    key: Linear,
    value: Linear,
    joined: Linear,
    attention_norm: LayerNorm,
    widen: Linear,
    narrow: Linear,
    norm: LayerNorm,
}

struct Linear {
    /// One row for each output.
    weight: Vec<f32>,
    bias: Vec<f32>,
}

impl Linear {
    fn forward(&self, input: &[f32]) -> Vec<f32> {
        let outputs = self.bias.len();
        let inputs = self.weight.len() / outputs;
        let mut output = self.bias.repeat(input.len() / inputs);
        let weight = Matrix::new(&self.weight, inputs).transposed();
        add_product(&mut output, outputs, 1.0, Matrix::new(input, inputs), weight);
        output
    }
}

struct LayerNorm {
    weight: Vec<f32>,
    bias: Vec<f32>,
    eps: f32,
}

impl LayerNorm {
    fn apply(&self, rows: &mut [f32]) {
        let width = self.weight.len();
        for row in rows.chunks_exact_mut(width) {
            let mean = row.iter().sum::<f32>() / width as f32;
            let variance = row.iter().map(|number| (number - mean).powi(2)).sum::<f32>() / width as f32;
            let scale = (variance + self.eps).sqrt().recip();
            for ((number, weight), bias) in row.iter_mut().zip(&self.weight).zip(&self.bias) {
                *number = (*number - mean) * scale * weight + bias;
            }
        }
    }
}

/// Loads the layers of a model.
struct Reader<'a> {
    weights: Weights<'a>,
    hidden: usize,
    eps: f32,
}

impl Reader<'_> {
    fn linear(&self, name: &str, from: usize, to: usize) -> Result<Linear, WeightsError> {
        let weight = self.weights.tensor(&format!("{name}.weight"), &[to, from])?;
        Ok(Linear { weight, bias: self.weights.tensor(&format!("{name}.bias"), &[to])? })
    }

    fn norm(&self, name: &str) -> Result<LayerNorm, WeightsError> {
        let weight = self.weights.tensor(&format!("{name}.weight"), &[self.hidden])?;
        Ok(LayerNorm {
            weight,
            bias: self.weights.tensor(&format!("{name}.bias"), &[self.hidden])?,
            eps: self.eps,
        })
    }

    fn layer(&self, at: &str, inner: usize) -> Result<Layer, WeightsError> {
        let hidden = self.hidden;
        Ok(Layer {
            query: self.linear(&format!("{at}.attention.self.query"), hidden, hidden)?,
            key: self.linear(&format!("{at}.attention.self.key"), hidden, hidden)?,
            value: self.linear(&format!("{at}.attention.self.value"), hidden, hidden)?,
            joined: self.linear(&format!("{at}.attention.output.dense"), hidden, hidden)?,
            attention_norm: self.norm(&format!("{at}.attention.output.LayerNorm"))?,
            widen: self.linear(&format!("{at}.intermediate.dense"), hidden, inner)?,
            narrow: self.linear(&format!("{at}.output.dense"), inner, hidden)?,
            norm: self.norm(&format!("{at}.output.LayerNorm"))?,
        })
    }
}

impl Bert {
    /// Reads a model's weights.
    pub(super) fn load(config: &Config, bytes: &[u8]) -> Result<Self, WeightsError> {
        let hidden = config.hidden_size;
        let reader = Reader { weights: Weights::open(bytes)?, hidden, eps: config.layer_norm_eps as f32 };
        let table = |name: &str, rows: usize| {
            reader.weights.tensor(&format!("embeddings.{name}_embeddings.weight"), &[rows, hidden])
        };
        let types = table("token_type", config.type_vocab_size)?;
        // All tokens of a single text have the first token type, so its embedding is folded into the position
        // embeddings.
        let mut positions = table("position", config.max_position_embeddings)?;
        positions.chunks_exact_mut(hidden).for_each(|position| add(position, &types[..hidden]));
        let layer = |number| reader.layer(&format!("encoder.layer.{number}"), config.intermediate_size);
        Ok(Self {
            words: table("word", config.vocab_size)?,
            positions,
            norm: reader.norm("embeddings.LayerNorm")?,
            layers: (0..config.num_hidden_layers).map(layer).collect::<Result<_, _>>()?,
            heads: config.num_attention_heads,
            dimension: hidden,
        })
    }

    pub(super) fn dimension(&self) -> usize {
        self.dimension
    }

    /// Embeds tokenized texts, with mean pooling and normalization. An empty one gets the zero vector.
    pub(super) fn run(&self, texts: &[&[u32]]) -> Result<Vec<f32>, BertError> {
        let mut state = self.embeddings(texts)?;
        for layer in &self.layers {
            let mut attended = layer.joined.forward(&self.attention(layer, &state, texts));
            add(&mut attended, &state);
            layer.attention_norm.apply(&mut attended);
            let mut inner = layer.widen.forward(&attended);
            gelu(&mut inner);
            state = layer.narrow.forward(&inner);
            add(&mut state, &attended);
            layer.norm.apply(&mut state);
        }
        let mut tokens = state.chunks_exact(self.dimension);
        let mut vectors = vec![0.0; texts.len() * self.dimension];
        for (text, vector) in texts.iter().zip(vectors.chunks_exact_mut(self.dimension)) {
            // The sum has the same direction as the mean.
            tokens.by_ref().take(text.len()).for_each(|token| add(vector, token));
            let length = vector.iter().map(|number| number * number).sum::<f32>().sqrt();
            if length > 0.0 {
                vector.iter_mut().for_each(|number| *number /= length);
            }
        }
        Ok(vectors)
    }

    fn embeddings(&self, texts: &[&[u32]]) -> Result<Vec<f32>, BertError> {
        let mut state = Vec::new();
        for text in texts {
            let mut positions = self.positions.chunks_exact(self.dimension);
            for token in *text {
                let word = self.words.chunks_exact(self.dimension).nth(*token as usize);
                let word = word.ok_or(BertError::Token(*token))?;
                let position = positions.next().ok_or(BertError::Length(text.len()))?;
                state.extend(word.iter().zip(position).map(|(word, position)| word + position));
            }
        }
        self.norm.apply(&mut state);
        Ok(state)
    }

    /// Self-attention within each text. Every head has its own columns.
    fn attention(&self, layer: &Layer, state: &[f32], texts: &[&[u32]]) -> Vec<f32> {
        let projections = [&layer.query, &layer.key, &layer.value].map(|linear| linear.forward(state));
        let size = self.dimension / self.heads;
        let scale = (size as f32).sqrt().recip();
        let mut mixed = vec![0.0; state.len()];
        let mut start = 0;
        for length in texts.iter().map(|text| text.len()).filter(|length| *length > 0) {
            let end = start + length * self.dimension;
            for column in (0..self.dimension).step_by(size) {
                let [query, key, value] = projections.each_ref().map(|numbers| {
                    Matrix::columns(&numbers[start..end], self.dimension, column..column + size)
                });
                let mut scores = vec![0.0; length * length];
                add_product(&mut scores, length, scale, query, key.transposed());
                scores.chunks_exact_mut(length).for_each(softmax);
                let scores = Matrix::new(&scores, length);
                add_product(&mut mixed[start + column..end], self.dimension, 1.0, scores, value);
            }
            start = end;
        }
        mixed
    }
}

fn add(sums: &mut [f32], numbers: &[f32]) {
    sums.iter_mut().zip(numbers).for_each(|(sum, number)| *sum += number);
}
