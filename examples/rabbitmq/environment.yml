channels: [conda-forge]
dependencies: [rabbitmq-server=4.2.5]
