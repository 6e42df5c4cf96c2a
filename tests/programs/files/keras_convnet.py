# SPDX-License-Identifier: Apache-2.0
"""After Keras's "Simple MNIST convnet", with random data and no dropout."""
import keras
import numpy as np

keras.utils.set_random_seed(0)
pictures = np.random.rand(160, 28, 28, 1).astype("float32")
labels = keras.utils.to_categorical(np.random.randint(10, size=160), 10)
model = keras.Sequential([
    keras.Input(shape=(28, 28, 1)),
    keras.layers.Conv2D(32, kernel_size=(3, 3), activation="relu"),
    keras.layers.MaxPooling2D(pool_size=(2, 2)),
    keras.layers.Conv2D(64, kernel_size=(3, 3), activation="relu"),
    keras.layers.MaxPooling2D(pool_size=(2, 2)),
    keras.layers.Flatten(),
    keras.layers.Dense(10, activation="softmax")])
model.compile(loss="categorical_crossentropy", optimizer="adam",
              metrics=["accuracy"])
model.fit(pictures[:128], labels[:128], batch_size=16, epochs=4,
          validation_split=0.25)
print(model.evaluate(pictures[128:], labels[128:], verbose=0))
model.save("model.keras")
